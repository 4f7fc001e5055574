package volume

import "github.com/proa-project/proa/internal/config/nodespec"

// redirect points a volume whose path is in one of the node's mounts at the host's files.
func (v *podVolume) redirect(mounts nodespec.Mounts) {
	var m nodespec.Mount
	switch kind := v.kind.(type) {
	case hostPath:
		m, _ = mounts.Resolve(kind.Path)
		source := *kind.HostPathVolumeSource // the original belongs to the informer's cache
		source.Path = m.Host
		v.kind = hostPath{&source}
	case local:
		m, _ = mounts.Resolve(kind.path)
		kind.path = m.Host
		v.kind = kind
	}
	v.readOnly = v.readOnly || m.ReadOnly
}
