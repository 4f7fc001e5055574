package storage

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// Digests lists the blob digests of the storage in dir. The storage may be missing or open in another process.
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
