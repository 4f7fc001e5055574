package images

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/proa-project/proa/internal/runtime/images/layercache"
)

// The entries of a snapshot's directory that can be symbolic links into the cache.
const (
	filesEntry = "fs"     // a directory in a snapshot that predates the cache
	copyEntry  = "cached" // a copy of that directory; see Store.mappedDirs
)

func privateCache(root string) *layercache.Cache {
	return layercache.Private(filepath.Join(root, "cache"))
}

// snapshotDirs returns the directory with one directory per snapshot.
func snapshotDirs(root string) string { return filepath.Join(root, "snapshots", "snapshots") }

// linkTarget returns the target of a snapshot's link to a layer. A private cache moves with the store.
func (s *Store) linkTarget(chainID string) string {
	if s.cache.IsPrivate() {
		return privateCache("../../..").Files(chainID)
	}
	return s.cache.Files(chainID)
}

// link replaces path by a link to a layer. The link keeps the layer from being released.
func (s *Store) link(path, chainID string) error {
	target := s.linkTarget(chainID)
	if current, _ := os.Readlink(path); current == target {
		return nil
	}
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.RemoveAll(path)); err != nil {
		return err
	}
	return os.Symlink(target, path)
}

// readLinks returns the targets of the links named entries in the snapshots in dir.
func readLinks(dir string, entries ...string) (targets []string, err error) {
	snapshots, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	for _, snapshot := range snapshots {
		for _, entry := range entries {
			target, err := os.Readlink(filepath.Join(dir, snapshot.Name(), entry))
			if err == nil {
				targets = append(targets, target)
			} else if !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, syscall.EINVAL) {
				return nil, err
			}
		}
	}
	return targets, nil
}

// linkedLayers returns the names of the cached layers that the store in root uses, including those of snapshots that
// quarantineCorrupt has moved.
func linkedLayers(root string) (names []string, err error) {
	targets, err := readLinks(snapshotDirs(root), filesEntry, copyEntry)
	if err != nil {
		return nil, err
	}
	moved, err := os.ReadDir(filepath.Join(root, setAsideDir))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for _, e := range slices.DeleteFunc(moved, func(e fs.DirEntry) bool { return !e.IsDir() }) {
		more, err := readLinks(filepath.Join(root, setAsideDir, e.Name(), "snapshots"), filesEntry, copyEntry)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		targets = append(targets, more...)
	}
	for _, target := range targets {
		names = append(names, layercache.NameAt(target))
	}
	return names, nil
}

// linkedCache returns the shared cache that the store in root has layers in, or nil.
func linkedCache(root string) (*layercache.Cache, error) {
	targets, err := readLinks(snapshotDirs(root), filesEntry)
	if i := slices.IndexFunc(targets, filepath.IsAbs); i >= 0 {
		return layercache.Containing(targets[i]), nil
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return nil, err
}

// LeaveCache releases the layers that the store in root holds in the host's cache, before the store is deleted. Its
// containers must be gone. A missing store is not an error.
func LeaveCache(ctx context.Context, root string) error {
	cache, err := linkedCache(root)
	if cache == nil || cache.Check() != nil {
		return err
	}
	user, err := cache.User(root)
	if err != nil {
		return err
	}
	return user.Leave(ctx)
}
