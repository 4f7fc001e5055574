package cri

import (
	"path/filepath"
	"strings"

	"github.com/containerd/containerd/v2/core/mount"
	"github.com/opencontainers/selinux/go-selinux"
)

// labelLayers gives image layers an SELinux label that lets all containers read and execute them. A layer is labelled at
// its first use, and again if the host has reset the labels.
//
// Labelling only the overlay mount is not enough. Dynamic loaders call mprotect(2), and for that call SELinux checks the
// label of the underlying file in the layer.
func labelLayers(mounts []mount.Mount) error {
	readOnly := selinux.ROFileLabel() //nolint:staticcheck // the only way to read this label of the policy
	for _, dir := range layerDirs(mounts) {
		dir, err := filepath.EvalSymlinks(dir) // dir may be a link into the layer cache, and relabel does not follow links
		if err != nil {
			return err
		}
		// Skip a layer that is already labelled. Checking its top directory suffices, because relabel changes it last.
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
