// Package atomicfile replaces files atomically: a reader sees the old content or the new, never a partial write. Write
// is atomic even across a power failure. Overwrite is much faster, but protects only against the process being killed.
package atomicfile

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
)

// Write replaces the file at path with one that has the given content and mode. It writes and syncs a temporary file in
// the same directory, renames it to path, and syncs the directory.
func Write(path string, data []byte, mode os.FileMode) error {
	return write(path, data, mode, func(*os.File) error { return nil })
}

// WriteFor is like Write, and gives the file to a user if the filesystem allows that.
func WriteFor(path string, data []byte, mode os.FileMode, uid, gid int) error {
	return write(path, data, mode, func(f *os.File) error {
		_ = f.Chown(uid, gid) // fails on FAT, and on NFS with root_squash
		return nil
	})
}

// write implements Write, and calls the prepare function on the temporary file before renaming it.
func write(path string, data []byte, mode os.FileMode, prepare func(*os.File) error) error {
	dir := filepath.Dir(path)
	f, err := os.CreateTemp(dir, "."+filepath.Base(path)+".*")
	if err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	defer os.Remove(f.Name()) // fails after the rename, which is fine
	if err := errors.Join(prepare(f), fill(f, data, mode)); err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	if err := os.Rename(f.Name(), path); err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	return SyncDir(dir)
}

func fill(f *os.File, data []byte, mode os.FileMode) error {
	defer f.Close()
	if err := f.Chmod(mode); err != nil {
		return err
	}
	if _, err := f.Write(data); err != nil {
		return err
	}
	return f.Sync()
}

// SyncDir makes the creation, renaming and removal of entries in dir durable.
func SyncDir(dir string) error {
	if runtime.GOOS == "windows" { // it cannot sync a directory
		return nil
	}
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer d.Close()
	return d.Sync()
}
