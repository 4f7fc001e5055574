package storage

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// Digests lists the digests of the blobs stored in dir, or none if dir does not exist. It is safe to call while another
// process uses the storage.
func Digests(dir string) (digests []string, err error) {
	entries, err := os.ReadDir(filepath.Join(dir, blobsDir))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, e := range entries {
		digests = append(digests, strings.Replace(e.Name(), "-", ":", 1))
	}
	return digests, err
}
