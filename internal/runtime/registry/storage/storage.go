// Package storage keeps the blobs, manifests and tags of a registry in a directory:
//
//	blobs/ALGORITHM-HEX       layers, configs and manifests, shared by all repositories
//	repositories/NAME.json    the tags and manifests of a repository
//	uploads/ID                unfinished blobs, which do not survive a restart
//
// A blob is synced to disk before it is renamed into place or referenced by a repository. At worst, a crash therefore
// leaves unreferenced files.
package storage

import (
	_ "crypto/sha256" // registers digest algorithms
	_ "crypto/sha512"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/opencontainers/go-digest"
)

// These errors are caused by invalid client requests.
var (
	ErrBlobUnknown     = errors.New("no such blob")
	ErrUploadUnknown   = errors.New("no such upload")
	ErrManifestUnknown = errors.New("no such tag or manifest")
	ErrNameUnknown     = errors.New("no such repository")
	ErrName            = errors.New("invalid repository name")
	ErrDigest          = errors.New("invalid digest")
	ErrManifest        = errors.New("invalid manifest")
	ErrIncomplete      = errors.New("the manifest refers to content that was not pushed")
	ErrOffset          = errors.New("the chunk does not start at the end of the upload")
)

const blobsDir, repositoriesDir, uploadsDir = "blobs", "repositories", "uploads"

// Storage is a registry's on-disk content. It is safe for concurrent use within one process. Its methods validate names
// and digests.
type Storage struct {
	dir string

	mu      sync.Mutex // serializes repository changes, new blob references and Collect
	uploads sync.Map   // ID → *upload
}

// Open creates the directory if necessary, and removes unfinished uploads.
func Open(dir string) (*Storage, error) {
	err := os.RemoveAll(filepath.Join(dir, uploadsDir))
	for _, sub := range []string{blobsDir, repositoriesDir, uploadsDir} {
		err = errors.Join(err, os.MkdirAll(filepath.Join(dir, sub), 0o700))
	}
	if err != nil {
		return nil, err
	}
	return &Storage{dir: dir}, nil
}

func checkDigest(d digest.Digest) error {
	if d.Validate() != nil {
		return fmt.Errorf("%w: %.200q", ErrDigest, d)
	}
	return nil
}

// blobPath returns the path of a blob. The caller must validate d first.
func (s *Storage) blobPath(d digest.Digest) string {
	return filepath.Join(s.dir, blobsDir, d.Algorithm().String()+"-"+d.Encoded())
}

// OpenBlob opens a blob and updates its mtime to postpone garbage collection. A client that finds the blob during a
// push skips uploading it, so the blob must still exist when the manifest arrives.
func (s *Storage) OpenBlob(d digest.Digest) (*os.File, error) {
	if err := checkDigest(d); err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := os.Chtimes(s.blobPath(d), time.Time{}, time.Now()); errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%w: %s", ErrBlobUnknown, d)
	}
	return os.Open(s.blobPath(d))
}
