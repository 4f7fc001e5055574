package addons

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"path/filepath"
	"slices"
	"time"

	"github.com/proa-project/proa/internal/kube/contain"
	"github.com/proa-project/proa/internal/sys/trust"
)

const (
	scanInterval    = 2 * time.Second  // interval between directory scans
	reapplyInterval = time.Minute      // delay before an unchanged file is reapplied
	retryInterval   = 10 * time.Second // retry delay after a failure, such as a missing CustomResourceDefinition
)

// Directory is a directory of manifests. It is searched recursively for .yaml, .yml and .json files.
type Directory struct {
	Dir string
	// Apply applies the objects in the content of a file.
	Apply func(ctx context.Context, content []byte) error
	Log   *slog.Logger

	files map[string]*file
}

type file struct {
	size     int64
	modified time.Time
	next     time.Time // when the file is next applied
	failure  string    // error of the last apply; empty on success
}

// Run keeps the manifests applied until ctx is canceled. The directory need not exist.
func (f *Directory) Run(ctx context.Context) error {
	f.files = map[string]*file{}
	ticks := time.NewTicker(scanInterval)
	defer ticks.Stop()
	for {
		if err := f.scan(ctx, time.Now()); err != nil && ctx.Err() == nil {
			f.Log.Warn("Failed to read the manifests directory", "err", err)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-ticks.C:
		}
	}
}

// scan applies the files that are new, changed or due, in the order of their names.
func (f *Directory) scan(ctx context.Context, now time.Time) error {
	return filepath.WalkDir(f.Dir, func(path string, entry fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err != nil || entry.IsDir() || !slices.Contains([]string{".yaml", ".yml", ".json"}, filepath.Ext(path)) {
			return err
		}
		info, err := entry.Info()
		if err != nil {
			return nil // removed during the scan
		}
		known := f.files[path]
		if known == nil || known.size != info.Size() || !known.modified.Equal(info.ModTime()) {
			known = &file{size: info.Size(), modified: info.ModTime()}
			f.files[path] = known
		}
		if !now.Before(known.next) {
			f.apply(ctx, path, known, now)
		}
		return ctx.Err()
	})
}

func (f *Directory) apply(ctx context.Context, path string, known *file, now time.Time) {
	pending := known.next.IsZero() || known.failure != ""
	known.next = now.Add(reapplyInterval)
	content, err := trust.ReadFile(path)
	if err == nil {
		err = contain.Run("addons", path, func() error { return f.Apply(ctx, content) })
	}
	failure := ""
	if err != nil {
		known.next, failure = now.Add(retryInterval), fmt.Sprint(err)
	}
	if failure != "" && failure != known.failure && ctx.Err() == nil {
		f.Log.Warn("Failed to apply a manifest, will retry", "file", path, "err", err)
	}
	known.failure = failure
	if pending && err == nil {
		f.retryFailed(now)
	}
}

// retryFailed makes the files that have failed due, because another one may have created what they lack.
func (f *Directory) retryFailed(now time.Time) {
	for _, known := range f.files {
		if known.failure != "" {
			known.next = now
		}
	}
}
