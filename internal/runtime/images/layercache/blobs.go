package layercache

import (
	"crypto/rand"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

func (c *Cache) blobsDir() string { return filepath.Join(c.dir, "blobs") }

// ShareBlob makes a verified file, whose name is its digest, a hard link to the same file of other stores. If that fails,
// as it does on another file system, the file stays a copy.
func (c *Cache) ShareBlob(path string) {
	shared, next := filepath.Join(c.blobsDir(), filepath.Base(path)), filepath.Join(c.tmpDir(), "blob-"+rand.Text())
	if errors.Is(os.Link(path, shared), fs.ErrExist) && os.Link(shared, next) == nil {
		_ = os.Rename(next, path)
		_ = os.Remove(next)
	}
}

// removeUnusedBlobs deletes the blobs to which no store has a hard link.
func (c *Cache) removeUnusedBlobs() error {
	all, err := names(c.blobsDir())
	for _, name := range all {
		var st unix.Stat_t
		if path := filepath.Join(c.blobsDir(), name); unix.Lstat(path, &st) == nil && st.Nlink == 1 {
			err = errors.Join(err, os.Remove(path))
		}
	}
	return err
}
