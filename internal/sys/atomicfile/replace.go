package atomicfile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// Replace is like Write, but preserves the mode and owner of an existing file, and follows a symlink to replace its
// target. A new file gets the given mode and owner.
func Replace(path string, data []byte, mode os.FileMode, uid, gid int) error {
	target, err := follow(path)
	if err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	info, err := os.Stat(target)
	switch {
	case err == nil:
		mode = info.Mode().Perm()
		if s, ok := info.Sys().(*syscall.Stat_t); ok {
			uid, gid = int(s.Uid), int(s.Gid)
		}
	case !errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("write %s: %w", path, err)
	}
	return write(target, data, mode, func(f *os.File) error {
		if uid == os.Geteuid() && gid == os.Getegid() {
			return nil
		}
		return f.Chown(uid, gid)
	})
}

// follow resolves symlinks in the last element of path. The final target need not exist.
func follow(path string) (string, error) {
	for range 40 { // the kernel's limit on symlinks in a path
		target, err := os.Readlink(path)
		if err != nil {
			return path, nil // not a symlink, or does not exist
		}
		if !filepath.IsAbs(target) {
			dir, err := filepath.EvalSymlinks(filepath.Dir(path))
			if err != nil {
				return "", err
			}
			target = filepath.Join(dir, target)
		}
		path = target
	}
	return "", syscall.ELOOP
}
