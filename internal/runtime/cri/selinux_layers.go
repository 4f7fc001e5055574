package cri

import (
	"path/filepath"
	"strings"

	"github.com/containerd/containerd/v2/core/mount"
	"github.com/opencontainers/selinux/go-selinux"
)

// labelLayers labels the image layers used by mounts so that all containers can read and execute them. The label of the
// overlay is not enough: the kernel checks mprotect(2), which every dynamic loader calls, against the layer's file. A
// layer is labelled at its first use, and again if the host has reset the labels.
func labelLayers(mounts []mount.Mount) error {
	readOnly := selinux.ROFileLabel() //nolint:staticcheck // the only way to read this label of the policy
	for _, dir := range layerDirs(mounts) {
		dir, err := filepath.EvalSymlinks(dir) // dir may be a link into the layer cache, and relabel does not follow links
		if err != nil {
			return err
		}
		// relabel changes the top directory last, so if that has the label, the whole layer does.
		if have, _ := selinux.FileLabel(dir); have == readOnly {
			continue
		}
		if err := relabel(dir, readOnly); err != nil {
			return err
		}
	}
	return nil
}

// layerDirs returns the read-only directories of an image's mounts.
func layerDirs(mounts []mount.Mount) (dirs []string) {
	for _, m := range mounts {
		if m.Type == "bind" && m.ReadOnly() {
			dirs = append(dirs, m.Source)
		}
		for _, option := range m.Options {
			if list, is := strings.CutPrefix(option, "lowerdir="); is {
				dirs = append(dirs, strings.Split(list, ":")...)
			}
		}
	}
	return dirs
}
