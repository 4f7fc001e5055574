package cri

import (
	"fmt"
	"slices"
	"strings"

	"github.com/moby/sys/mountinfo"
)

// findMount returns the mount that a path without symbolic links is on.
func findMount(path string) (*mountinfo.Info, error) {
	table, err := mountinfo.GetMounts(mountinfo.ParentsFilter(path))
	if err != nil {
		return nil, err
	}
	if found := topMount(table, path); found != nil {
		return found, nil
	}
	return nil, fmt.Errorf("no mount found for %s", path)
}

// topMount returns the last of the mounts with the longest mount point that contains path, or nil.
func topMount(table []*mountinfo.Info, path string) (top *mountinfo.Info) {
	for _, m := range table {
		contains := strings.HasPrefix(path+"/", strings.TrimSuffix(m.Mountpoint, "/")+"/")
		if contains && (top == nil || len(m.Mountpoint) >= len(top.Mountpoint)) {
			top = m
		}
	}
	return top
}

// propagates reports whether the mount is shared or, with slaveIsEnough, a slave.
func propagates(m *mountinfo.Info, slaveIsEnough bool) bool {
	return strings.Contains(m.Optional, "shared:") || slaveIsEnough && strings.Contains(m.Optional, "master:")
}

// superblockOptions returns the options of a mount's file system, other than ro, rw and seclabel.
func superblockOptions(m *mountinfo.Info) []string {
	return slices.DeleteFunc(strings.Split(m.VFSOptions, ","), func(option string) bool {
		return slices.Contains([]string{"", "ro", "rw", "seclabel"}, option)
	})
}
