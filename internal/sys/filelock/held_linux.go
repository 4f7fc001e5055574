package filelock

import (
	"fmt"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// Held reports whether a process in this PID namespace has locked the file. The caller needs no permission to open it.
func Held(path string) bool {
	var file unix.Stat_t
	var fs unix.Statfs_t
	if unix.Stat(path, &file) != nil || unix.Statfs(path, &fs) != nil {
		return false
	}
	id := fmt.Sprintf(":%d ", file.Ino)
	if fs.Type != unix.BTRFS_SUPER_MAGIC && fs.Type != unix.OVERLAYFS_SUPER_MAGIC { // their stat reports another device
		id = fmt.Sprintf(" %02x:%02x%s", unix.Major(file.Dev), unix.Minor(file.Dev), id)
	}
	locks, err := os.ReadFile("/proc/locks")
	return err != nil || strings.Contains(string(locks), id)
}
