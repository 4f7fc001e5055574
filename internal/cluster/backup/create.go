package backup

import (
	"archive/tar"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"

	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/sys/fspath"
)

// Staging returns the directory in which a cluster's files are prepared for Install. While that directory exists, a
// server refuses to create a new cluster in the data directory.
func Staging(l layout.Layout) layout.Layout {
	return layout.Layout{Data: filepath.Join(l.Data, stagingName)}
}

// Install moves the files in Staging into the data directory. After an interruption, either nothing has changed, or
// Installing reports true until Resume completes the move.
func Install(l layout.Layout) error {
	_, err := install(l)
	return err
}

// Installing reports whether an Install or restore was interrupted and must be completed by Resume.
func Installing(l layout.Layout) bool { return fspath.Exists(filepath.Join(l.Data, readyName)) }

// SnapshotIn returns the path of the etcd snapshot that Extract has written to dir.
func SnapshotIn(dir string) string { return filepath.Join(dir, databaseName) }

// CopyTrees copies the named files and directories from one directory to another, preserving the same metadata as a
// backup. It skips names that do not exist.
func CopyTrees(ctx context.Context, from, to string, names ...string) error {
	root, err := os.OpenRoot(to)
	if err != nil {
		return err
	}
	defer root.Close()
	r, w := io.Pipe()
	defer r.Close()
	go func() {
		a := &archive{ctx: ctx, tar: tar.NewWriter(w), links: map[inode]string{}}
		for _, name := range names {
			if err := a.tree(filepath.Join(from, name), name); err != nil {
				w.CloseWithError(err)
				return
			}
		}
		w.CloseWithError(a.tar.Close())
	}()
	x, files := extractor{root: root}, tar.NewReader(r)
	for {
		header, err := files.Next()
		if errors.Is(err, io.EOF) {
			return x.finish()
		}
		if err == nil {
			err = x.extract(header, files)
		}
		if err != nil {
			return err
		}
	}
}
