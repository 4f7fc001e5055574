package images

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/containerd/containerd/v2/core/snapshots"

	"github.com/proa-project/proa/internal/runtime/images/layercache"
)

const (
	// A snapshot with these labels has its files in the cache.
	labelLayerBytes  = "proa.dev/cached.bytes"
	labelLayerInodes = "proa.dev/cached.inodes"

	labelUpperDir = "containerd.io/snapshot/overlay.upperdir"

	// cacheInterval is how often a shared cache is checked against its limits.
	cacheInterval = time.Minute
)

// snapshot is a committed layer of the store.
type snapshot struct {
	chainID, parent string
	dir             string // a link into the cache if cached
	cached          bool
}

func snapshotOf(info snapshots.Info) snapshot {
	return snapshot{chainID: info.Name, parent: info.Parent, dir: info.Labels[labelUpperDir], cached: info.Labels[labelLayerBytes] != ""}
}

// chain returns a layer and all below it, the uppermost first.
func (s *Store) chain(ctx context.Context, chainID string) (layers []snapshot, err error) {
	for chainID != "" {
		info, err := s.layers.Stat(ctx, chainID)
		if err != nil {
			return nil, fmt.Errorf("layer %s: %w", chainID, err)
		}
		layers, chainID = append(layers, snapshotOf(info)), info.Parent
	}
	return layers, nil
}

// cachedSnapshots returns the layers that have their files in the cache.
func (s *Store) cachedSnapshots(ctx context.Context) (layers []snapshot, err error) {
	err = s.layers.Walk(ctx, func(_ context.Context, info snapshots.Info) error {
		if l := snapshotOf(info); l.cached {
			layers = append(layers, l)
		}
		return nil
	})
	return layers, err
}

// linkingSnapshotter is a snapshotter whose snapshots may link to the cache.
type linkingSnapshotter struct{ snapshots.Snapshotter }

// Usage returns the disk use of a layer, whether or not other stores share it.
func (s linkingSnapshotter) Usage(ctx context.Context, chainID string) (snapshots.Usage, error) {
	info, err := s.Stat(ctx, chainID)
	if err != nil || !snapshotOf(info).cached {
		return s.Snapshotter.Usage(ctx, chainID)
	}
	size, sizeErr := strconv.ParseInt(info.Labels[labelLayerBytes], 10, 64)
	inodes, inodesErr := strconv.ParseInt(info.Labels[labelLayerInodes], 10, 64)
	return snapshots.Usage{Size: size, Inodes: inodes}, errors.Join(sizeErr, inodesErr)
}

// chooseCache returns the cache for the store, given the shared one that has its layers, if any.
func (s *Store) chooseCache(previous *layercache.Cache) (*layercache.Cache, error) {
	private := privateCache(s.config.Root)
	// A private cache has the only copy of imported layers, so a store does not leave it.
	if empty, err := private.IsEmpty(); err != nil || !empty {
		return private, err
	}
	shared, err := s.config.Cache.Choose(s.config.Root, previous)
	return cmp.Or(shared, private), err
}

// openCache chooses the cache, and brings the store's layers there if they are in another one.
func (s *Store) openCache(ctx context.Context) error {
	root := s.config.Root
	previous, err := linkedCache(root)
	if err != nil {
		return err
	}
	if s.cache, err = s.chooseCache(previous); err != nil {
		return err
	}
	s.cache.NoSync = s.config.NoSync
	if s.holder, err = s.cache.User(root); err != nil {
		return err
	}
	if err := s.relink(ctx); err != nil {
		return fmt.Errorf("move layers to %s: %w", s.cache.Dir(), err)
	}
	if previous == nil || previous.Check() != nil || sameFile(previous.Dir(), s.cache.Dir()) {
		return nil
	}
	if keys, err := s.RootFSKeys(ctx); err != nil || len(keys) > 0 {
		return err // containers may run on the previous cache
	}
	user, err := previous.User(root)
	if err != nil {
		return err
	}
	return user.Leave(ctx)
}

func sameFile(a, b string) bool {
	infoA, errA := os.Stat(a)
	infoB, errB := os.Stat(b)
	return errA == nil && errB == nil && os.SameFile(infoA, infoB)
}

// relink points the links of all snapshots to the current cache. Links are not flushed, so it also restores lost ones.
func (s *Store) relink(ctx context.Context) error {
	layers, err := s.cachedSnapshots(ctx)
	if err != nil {
		return err
	}
	for _, l := range layers {
		if target, _ := os.Readlink(l.dir); filepath.IsAbs(target) && target != s.linkTarget(l.chainID) {
			other := layercache.Containing(target)
			if _, err := other.Lookup(l.chainID, l.parent); err == nil && other.Check() == nil {
				if err := s.holder.Add(ctx, l.chainID, l.parent, target); err != nil {
					return err
				}
			}
		}
		if err := s.link(l.dir, l.chainID); err != nil {
			return err
		}
	}
	return nil
}

// hold makes sure that the files of the layers stay. It returns layercache.ErrMissing if some are gone.
func (s *Store) hold(ctx context.Context, layers ...snapshot) error {
	for _, l := range layers {
		if !l.cached {
			continue
		}
		if err := s.holder.Hold(ctx, l.chainID); err != nil {
			return err
		}
	}
	return nil
}

// syncCache releases the layers that the store no longer has.
func (s *Store) syncCache(ctx context.Context) error {
	if errors.Is(s.cache.Check(), fs.ErrNotExist) { // it is unused, or was deleted
		return nil
	}
	return s.holder.Sync(ctx, func() ([]string, error) { return linkedLayers(s.config.Root) })
}

// maintainCache removes what a crash has left in the cache, and keeps a shared one within its limits.
func (s *Store) maintainCache(ctx context.Context) {
	for {
		if err := s.syncCache(ctx); err != nil && ctx.Err() == nil {
			s.config.Log.Warn("Failed to clean up the image cache", "dir", s.cache.Dir(), "err", err)
		}
		if s.cache.IsPrivate() {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(cacheInterval):
		}
	}
}

// lowerDirs returns the directories of the layers for a mount.
func (s *Store) lowerDirs(ctx context.Context, layers []snapshot, opts RootFSOptions) (dirs []string, err error) {
	if mappingOptions(opts) != nil && slices.ContainsFunc(layers, func(l snapshot) bool { return l.cached }) {
		return s.mappedDirs(ctx, layers)
	}
	for _, l := range layers {
		dirs = append(dirs, l.dir)
	}
	return dirs, nil
}

// mappedDirs returns the directories for an idmapped mount, which maps their common parent. Links would lead out of it,
// so they are resolved, and layers that predate the cache are copied there.
func (s *Store) mappedDirs(ctx context.Context, layers []snapshot) (dirs []string, err error) {
	for _, l := range layers {
		if !l.cached {
			if err := s.blobs.Lock(ctx, l.chainID); err != nil {
				return nil, err
			}
			if err = s.link(filepath.Join(filepath.Dir(l.dir), copyEntry), l.chainID); err == nil {
				err = s.holder.Add(ctx, l.chainID, l.parent, l.dir)
			}
			s.blobs.Unlock(l.chainID)
			if err != nil {
				return nil, err
			}
		}
		dirs = append(dirs, s.cache.Files(l.chainID))
	}
	return dirs, nil
}
