package atomicfile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// Replace puts data at path as Write does, but a file that is there keeps its mode and
// owner, and a symbolic link stays one: what it leads to is replaced. A new file has the
// given mode and owner.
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

// follow returns what a path leads to; the last link may lead to nothing yet.
func follow(path string) (string, error) {
	for range 40 { // the kernel's own limit
		target, err := os.Readlink(path)
		if err != nil {
			return path, nil // no link, or nothing there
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
