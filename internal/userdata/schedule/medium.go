package schedule

import (
	"context"
	"errors"
	"io"
	"path"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/proa-project/proa/internal/config/settings"
	"github.com/proa-project/proa/internal/userdata/repository/restic"
)

// Store is the place that holds backups, possibly of several clusters and among other files.
type Store struct {
	medium
	place settings.Bucket
	// Close cancels the context of all connections.
	Close context.CancelFunc

	isFull atomic.Bool // a write has failed for lack of space
}

// medium is a bucket or a directory.
type medium interface {
	// List returns the backups of all clusters, the last of each cluster first.
	List(ctx context.Context) ([]Object, error)
	// put stores a backup. It creates none unless content ends with io.EOF.
	put(ctx context.Context, name string, content io.Reader) (size int64, err error)
	get(ctx context.Context, name string) (io.ReadCloser, error)
	remove(ctx context.Context, o Object) error
	// abortUnfinished discards the backups whose uploader has died before the next one, or prevents their completion.
	abortUnfinished(ctx context.Context, next Object) error
	// pruneVersions frees the space of what was deleted, if the medium has only hidden it.
	pruneVersions(ctx context.Context, expired policy) error

	// These are the methods of restic.Files, for names that begin with that of a repository.
	putFile(ctx context.Context, name string, data []byte) error
	getFile(ctx context.Context, name string, offset, length int64) ([]byte, error)
	listFiles(ctx context.Context, dir string) (listing, error)
	removeFile(ctx context.Context, name string) error
	// names returns the files and directories in dir whose names have a prefix. It needs no permission to read them.
	names(ctx context.Context, dir, prefix string) ([]string, error)
	// removeEmpty deletes the empty directories of a repository.
	removeEmpty(dir string)

	// mountPoint returns that of a directory's filesystem, and "" for a bucket.
	mountPoint(ctx context.Context) (string, error)
	// onStall sets the function that is called while an operation hangs that no context can cancel.
	onStall(func())
}

var _, _ medium = (*s3)(nil), (*directory)(nil)

// listing has the files at any depth below a directory, by their paths within it.
type listing map[string]fileInfo

type fileInfo struct {
	size     int64 // bytes
	modified int64 // see modificationOf
}

// modificationOf returns a time of the storage's clock, in Unix milliseconds.
func modificationOf(t time.Time) int64 { return max(0, t.UnixMilli()) }

// sizes returns those of the files whose paths have a prefix, by their base names.
func (l listing) sizes(prefix string) map[string]int64 {
	sizes := map[string]int64{}
	for name, file := range l {
		if strings.HasPrefix(name, prefix) {
			sizes[path.Base(name)] = file.size
		}
	}
	return sizes
}

// noteFull passes on the result of a write. Its cause may not survive the way through a backup.
func (s *Store) noteFull(err error) error {
	if errors.Is(err, syscall.ENOSPC) {
		s.isFull.Store(true)
	}
	return err
}

// URL returns the URL or path of the named backup or repository.
func (s *Store) URL(name string) string { return s.place.String() + "/" + name }

// Repository returns the files of the named repository.
func (s *Store) Repository(name string) restic.Files { return repositoryFiles{s, name} }

type repositoryFiles struct {
	store *Store
	dir   string
}

func (r repositoryFiles) Put(ctx context.Context, name string, data []byte) error {
	return r.store.noteFull(r.store.putFile(ctx, path.Join(r.dir, name), data))
}

func (r repositoryFiles) Get(ctx context.Context, name string, offset, length int64) ([]byte, error) {
	return r.store.getFile(ctx, path.Join(r.dir, name), offset, length)
}

func (r repositoryFiles) List(ctx context.Context, dir string) (map[string]int64, error) {
	files, err := r.store.listFiles(ctx, path.Join(r.dir, dir))
	return files.sizes(""), err
}

func (r repositoryFiles) Remove(ctx context.Context, name string) error {
	return r.store.removeFile(ctx, path.Join(r.dir, name))
}
