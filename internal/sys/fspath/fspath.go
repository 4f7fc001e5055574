package fspath

import (
	"errors"
	"io/fs"
	"os"
)

// Exists reports whether path exists and is accessible.
func Exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// RemoveIfExists removes a file or an empty directory. A missing one is not an error.
func RemoveIfExists(path string) error {
	if err := os.Remove(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
