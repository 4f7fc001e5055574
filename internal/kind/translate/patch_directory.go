package translate

import (
	"maps"
	"os"
	"path/filepath"

	"github.com/proa-project/proa/internal/sys/lazyregexp"
	"github.com/proa-project/proa/internal/sys/trust"
)

// patchFile matches the files that kubeadm reads from patches.directory, and captures their target.
var patchFile = lazyregexp.MustCompile(
	`^(kube-apiserver|kube-controller-manager|kube-scheduler|etcd|corednsdeployment|kubeletconfiguration).*\.(yaml|json)$`)

// patchDirectory applies the files in which kubeadm finds patches for a node's kubelet and for the control plane's pods.
func (t *translator) patchDirectory(n *node, directory field) {
	if directory.isEmpty() {
		return
	}
	mount, mounted := n.mounts.Resolve(directory.text())
	files, err := os.ReadDir(mount.Host)
	if !mounted || err != nil {
		t.reject(directory.key, "the node has no readable directory %.200q: add it to the node's extraMounts", directory.text())
		return
	}

	for _, file := range files {
		match := patchFile.FindStringSubmatch(file.Name())
		if match == nil || file.IsDir() {
			continue
		}
		for _, patch := range t.readPatches(filepath.Join(mount.Host, file.Name())) {
			switch {
			case match[1] == "kubeletconfiguration":
				t.patchKubelet(n, patch)
			case n == t.nodes[0]:
				t.sift(scopes()["Pod"], patch, t.unsupported)
			}
		}
	}
}

// readPatches returns a file's documents as merge patches.
func (t *translator) readPatches(path string) (patches []field) {
	text, err := trust.ReadFile(path)
	var all []any
	if err == nil {
		all, err = documents[any](text)
	}
	if err != nil {
		t.reject(path, "%v", err)
	}

	for _, document := range all {
		f := field{key: path, value: document}
		if _, isList := document.([]any); !isList {
			patches = append(patches, f)
			continue
		}
		for _, operation := range t.items(f) {
			patches = append(patches, t.asMergePatch(operation))
		}
	}
	return patches
}

// patchKubelet applies a patch to one node's configuration.
func (t *translator) patchKubelet(n *node, patch field) {
	for _, f := range t.entries(t.sift(scopes()[KubeletKind], patch, t.warnUnknown)) {
		if _, patched := n.patched[f.name]; !patched {
			if shared, isMap := t.kubelet[f.name].(map[string]any); isMap {
				n.patched[f.name] = maps.Clone(shared)
			}
		}
		t.mergeKubelet(n.patched, f)
	}
}
