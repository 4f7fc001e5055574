package schedule

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/proa-project/proa/internal/sys/beneath"
	"github.com/proa-project/proa/internal/sys/fspath"
	"github.com/proa-project/proa/internal/sys/trust"
	"github.com/proa-project/proa/internal/userdata/repository/restic"
)

// This file keeps objects and the files of repositories in a directory.

func (d *directory) put(ctx context.Context, name string, content io.Reader) (int64, error) {
	return d.write(ctx, name, name+unfinishedSuffix, content)
}

func (d *directory) get(_ context.Context, name string) (io.ReadCloser, error) {
	return trust.Open(filepath.Join(d.Path, name))
}

func (d *directory) List(ctx context.Context) (all []Object, err error) {
	err = d.in(ctx, func(root *beneath.Root) error {
		names, err := root.Names()
		for _, name := range names {
			o, ok := parseName(name)
			if !ok {
				continue
			}
			if info, statErr := root.Stat(name); statErr == nil {
				o.Size = info.Size()
				o.modified = modificationOf(info.ModTime())
				all = append(all, o)
			} else if !errors.Is(statErr, fs.ErrNotExist) {
				err = cmp.Or(err, statErr)
			}
		}
		return err
	})
	slices.SortFunc(all, lastFirst)
	return all, err
}

func (d *directory) remove(ctx context.Context, o Object) error { return d.removeFile(ctx, o.Name()) }

func (d *directory) abortUnfinished(ctx context.Context, next Object) error {
	return d.in(ctx, func(root *beneath.Root) error {
		names, err := root.Names()
		for _, name := range names {
			final, isUnfinished := strings.CutSuffix(name, unfinishedSuffix)
			if o, ok := parseName(final); ok && isUnfinished && o.isAbandonedBy(next) {
				err = errors.Join(err, root.Remove(name))
			}
		}
		return err
	})
}

func (*directory) pruneVersions(context.Context, policy) error { return nil }

func (d *directory) putFile(ctx context.Context, name string, data []byte) error {
	repository, _, _ := strings.Cut(name, "/")
	_, err := d.write(ctx, name, path.Join(repository, tmpDir, rand.Text()), bytes.NewReader(data))
	return err
}

func (d *directory) getFile(ctx context.Context, name string, offset, length int64) (data []byte, err error) {
	err = d.in(ctx, func(root *beneath.Root) error {
		f, err := root.Open(name)
		if err != nil {
			return err
		}
		defer f.Close()
		size, err := f.Seek(0, io.SeekEnd)
		if err != nil {
			return err
		}
		data = make([]byte, max(0, min(cmp.Or(length, size), size-offset, restic.MaxFile)))
		_, err = f.ReadAt(data, offset)
		return err
	})
	return data, err
}

// listFiles follows no links, and opens no file. It walks by path, which is several times faster than through the root.
func (d *directory) listFiles(ctx context.Context, dir string) (listing, error) {
	files := listing{}
	top := filepath.Join(d.Path, dir)
	stall := time.AfterFunc(patience, d.stalled)
	defer stall.Stop()
	add := func(name string, entry fs.DirEntry, err error) error {
		stall.Reset(patience)
		if err != nil || !entry.Type().IsRegular() {
			return fspath.IgnoreNotExist(err)
		}
		info, err := entry.Info()
		if err == nil {
			files[strings.TrimPrefix(name, top+"/")] = fileInfo{info.Size(), modificationOf(info.ModTime())}
		}
		return fspath.IgnoreNotExist(err)
	}

	return files, d.inPatiently(ctx, func(root *beneath.Root) error {
		if _, err := root.Lstat(dir); err != nil { // it rejects a name that leads outside
			return fspath.IgnoreNotExist(err)
		}
		return filepath.WalkDir(top, add)
	})
}

func (d *directory) names(ctx context.Context, dir, prefix string) (names []string, err error) {
	err = d.in(ctx, func(root *beneath.Root) error {
		if info, err := root.Lstat(dir); err != nil || !info.IsDir() {
			return fspath.IgnoreNotExist(err)
		}
		sub, err := root.Sub(dir)
		if err != nil {
			return err
		}
		defer sub.Close()
		names, err = sub.Names()
		return err
	})
	return slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, prefix) }), err
}

func (d *directory) removeFile(ctx context.Context, name string) error {
	return d.in(ctx, func(root *beneath.Root) error { return fspath.IgnoreNotExist(root.Remove(name)) })
}

func (d *directory) removeEmpty(dir string) {
	for _, pattern := range []string{"/*/*", "/*", ""} {
		names, _ := fs.Glob(os.DirFS(d.Path), dir+pattern) // the pattern is valid
		for _, name := range names {
			_ = d.in(context.Background(), func(root *beneath.Root) error {
				if info, err := root.Lstat(name); err != nil || !info.IsDir() {
					return err
				}
				return root.Remove(name) // it fails unless the directory is empty
			})
		}
	}
}
