// Package mounts finds the mount that contains a path, using github.com/moby/sys/mountinfo to read the mount table.
package mounts

import (
	"fmt"
	"strings"

	"github.com/moby/sys/mountinfo"
)

// Containing returns the mount that contains path, which must be absolute and free of symlinks.
func Containing(path string) (*mountinfo.Info, error) {
	// ParentsFilter compares string prefixes, so it also returns /dat for /data. The call to top skips such mounts.
	table, err := mountinfo.GetMounts(mountinfo.ParentsFilter(path))
	if err != nil {
		return nil, err
	}
	if found := top(table, path); found != nil {
		return found, nil
	}
	return nil, fmt.Errorf("no mount found for %s", path)
}

// top returns the mount with the longest mount point that contains path, or nil. Among stacked
// mounts, the last one wins.
func top(table []*mountinfo.Info, path string) (found *mountinfo.Info) {
	for _, m := range table {
		contains := strings.HasPrefix(path+"/", strings.TrimSuffix(m.Mountpoint, "/")+"/")
		if contains && (found == nil || len(m.Mountpoint) >= len(found.Mountpoint)) {
			found = m
		}
	}
	return found
}

// Propagates reports whether the mount has shared propagation. If slaveIsEnough is true, slave propagation also counts.
func Propagates(m *mountinfo.Info, slaveIsEnough bool) bool {
	return strings.Contains(m.Optional, "shared:") || slaveIsEnough && strings.Contains(m.Optional, "master:")
}
