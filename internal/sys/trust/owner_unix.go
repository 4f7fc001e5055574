//go:build unix

package trust

import (
	"io/fs"
	"syscall"
)

// Owner returns the UID of a file's owner.
func Owner(info fs.FileInfo) int { return int(info.Sys().(*syscall.Stat_t).Uid) }

// Group returns the GID of a file's group.
func Group(info fs.FileInfo) int { return int(info.Sys().(*syscall.Stat_t).Gid) }
