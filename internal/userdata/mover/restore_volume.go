package mover

import (
	"fmt"

	v1 "k8s.io/api/core/v1"

	"github.com/proa-project/proa/internal/kube/localpath"
	"github.com/proa-project/proa/internal/kube/relocation"
)

// AddVolume prepares a node for the data of a volume that is reserved for a claim which does not exist yet. earlier is the
// volume's node in the backup. If the volume has no resourceVersion, AddVolume sets its node and path, and the caller must
// create it before Finish.
func (r *Restore) AddVolume(volume *v1.PersistentVolume, earlier string) (_ *Incoming, err error) {
	c := new(Incoming)
	c.claim = volume.Spec.ClaimRef.Namespace + "/" + volume.Spec.ClaimRef.Name
	c.volume = volume
	c.annotations = map[string]string{relocation.RestoredFrom: r.options.Backup}
	if c.to, err = r.chooseNode(earlier); err != nil {
		return nil, err
	}
	if err := r.stage(&c.newCopy); err != nil {
		return nil, r.explain(err)
	}

	if volume.ResourceVersion == "" {
		volume.Spec.NodeAffinity = localpath.Affinity(c.to)
		*localpath.Path(volume) = c.target.Path
		if !relocation.IsBuiltIn(volume) { // any other path would be mounted as it is
			return nil, fmt.Errorf("node %s has reported the invalid path %q", c.to.Name, c.target.Path)
		}
	}
	r.routeRestore(&c.newCopy)
	r.claims = append(r.claims, c)
	return c, nil
}
