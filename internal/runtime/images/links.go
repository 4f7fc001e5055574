package images

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	cfs "github.com/containerd/continuity/fs"
	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/runtime/images/layercache"
	"github.com/proa-project/proa/internal/sys/fspath"
)

// These are the entries of a snapshot directory.
const (
	filesEntry  = "fs"     // directory with the layer's files, or a symlink to the "cached" entry
	cachedEntry = "cached" // symlink to the layer in the shared cache; protects it from deletion
	stagedEntry = "new"    // staging directory, renamed to filesEntry when complete
)

// snapshotDir is the directory in which the snapshotter keeps a layer.
type snapshotDir string

func (d snapshotDir) files() string  { return filepath.Join(string(d), filesEntry) }
func (d snapshotDir) cached() string { return filepath.Join(string(d), cachedEntry) }
func (d snapshotDir) staged() string { return filepath.Join(string(d), stagedEntry) }

// snapshotDirs returns the parent of a store's snapshot directories.
func snapshotDirs(root string) string { return filepath.Join(root, "snapshots", "snapshots") }

// hasOwnFiles reports whether the layer's files are in the store itself.
func (d snapshotDir) hasOwnFiles() bool {
	info, err := os.Lstat(d.files())
	return err == nil && info.IsDir()
}

// link creates or replaces the snapshot's symlink into the shared layer cache.
func (d snapshotDir) link(target string) error {
	if current, _ := os.Readlink(d.cached()); current == target {
		return nil
	}
	if err := fspath.RemoveIfExists(d.cached()); err != nil {
		return err
	}
	return os.Symlink(target, d.cached())
}

// useCached replaces a snapshot's empty or missing files directory with a link to the cached layer.
func (s *Store) useCached(d snapshotDir) error {
	if err := fspath.RemoveIfExists(d.files()); err != nil {
		return err
	}
	if err := os.Symlink(cachedEntry, d.files()); err != nil || s.config.NoSync {
		return err
	}
	return layercache.SyncDir(string(d))
}

// useStaged flushes a snapshot's staging directory and atomically moves it into place.
func (s *Store) useStaged(d snapshotDir) error {
	if err := s.flush(string(d)); err != nil {
		return err
	}
	return s.useFlushed(d)
}

// useFlushed is like useStaged but assumes that the files are already flushed.
func (s *Store) useFlushed(d snapshotDir) error {
	err := unix.Rename(d.staged(), d.files())
	if errors.Is(err, unix.ENOTDIR) { // the destination is a symbolic link
		if err = unix.Renameat2(unix.AT_FDCWD, d.staged(), unix.AT_FDCWD, d.files(), unix.RENAME_EXCHANGE); err == nil {
			err = unix.Unlink(d.staged())
		}
	}
	if err != nil {
		return &fs.PathError{Op: "replace", Path: d.files(), Err: err}
	}
	if s.config.NoSync {
		return nil
	}
	return layercache.SyncDir(string(d))
}

// flush flushes the file system of dir.
func (s *Store) flush(dir string) error {
	if s.config.NoSync {
		return nil
	}
	return layercache.SyncFS(dir)
}

// copyLayer copies the files of a layer, with reflinks where possible. It avoids hard links, because programs such as
// cron and gzip reject files with a link count above one.
func copyLayer(from, to string) error {
	return cfs.CopyDir(to, from, cfs.WithXAttrExclude("security.selinux"), cfs.WithXAttrErrorHandler(func(_, _, _ string, err error) error {
		if errors.Is(err, unix.ENOTSUP) { // unpacking also ignores unsupported xattrs
			return nil
		}
		return err
	}))
}

// linkedLayers returns the names of the cached layers that an image store has symlinks to, grouped by cache directory. It
// includes symlinks in snapshots that were quarantined after metadata corruption.
func linkedLayers(root string) (map[string][]string, error) {
	moved, err := subdirs(filepath.Join(root, setAsideDir))
	if err != nil {
		return nil, err
	}
	layers := map[string][]string{}
	for _, parent := range append(moved, filepath.Join(root, "snapshots")) {
		dirs, err := subdirs(filepath.Join(parent, "snapshots"))
		if err != nil {
			return nil, err
		}
		for _, dir := range dirs {
			if target, err := os.Readlink(snapshotDir(dir).cached()); err == nil {
				cache, name := layercache.Split(target)
				layers[cache] = append(layers[cache], name)
			} else if !isNoLink(err) {
				return nil, err
			}
		}
	}
	return layers, nil
}

// isNoLink reports whether a Readlink error means that the path is missing or is not a link, for example after `cp -L`.
func isNoLink(err error) bool { return errors.Is(err, fs.ErrNotExist) || errors.Is(err, unix.EINVAL) }

// subdirs returns the paths of the subdirectories of dir, or nil if dir does not exist.
func subdirs(dir string) (paths []string, err error) {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, e := range entries {
		if e.IsDir() {
			paths = append(paths, filepath.Join(dir, e.Name()))
		}
	}
	return paths, err
}
