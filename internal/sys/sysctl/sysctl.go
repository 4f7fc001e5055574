// Package sysctl raises limits of the kernel that are too low for a node.
package sysctl

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// Inotify is the folder of the limits of inotify(7), which hold for each user.
const Inotify = "/proc/sys/fs/inotify"

// RaiseInotifyLimits raises the limits in a folder. The kernel's own are 128 instances for all containers of root and the
// machine's programs together, and on small machines 8192 watches; programs that find none left end with "too many open files".
func RaiseInotifyLimits(dir string) error {
	return errors.Join(Raise(filepath.Join(dir, "max_user_instances"), 8192), Raise(filepath.Join(dir, "max_user_watches"), 524288))
}

// Raise gives a setting the value least if its own is lower. It leaves the setting as it is if the kernel does not have it,
// or this process may not change it.
func Raise(path string, least int) error {
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	value, err := strconv.Atoi(strings.TrimSpace(string(text)))
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	if value >= least {
		return nil
	}
	err = os.WriteFile(path, []byte(strconv.Itoa(least)), 0)
	if errors.Is(err, fs.ErrPermission) || errors.Is(err, unix.EROFS) {
		return nil
	}
	return err
}
