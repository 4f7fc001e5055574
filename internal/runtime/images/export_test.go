package images

import (
	"context"
	"errors"
	"os"

	"github.com/containerd/containerd/v2/core/snapshots"
)

// Collect runs a garbage collection and waits for it.
func (s *Store) Collect() error { return s.runGC(s.ctx) }

// PredateCache moves the files of all layers into their snapshots, where earlier versions have them.
func (s *Store) PredateCache(ctx context.Context) error {
	ctx = s.context(ctx)
	layers, err := s.cachedSnapshots(ctx)
	for _, l := range layers {
		_, updateErr := s.layers.Update(ctx, snapshots.Info{Name: l.chainID}, "labels")
		err = errors.Join(err, updateErr, os.Remove(l.dir), os.Rename(s.cache.Files(l.chainID), l.dir))
	}
	return errors.Join(err, s.Close(), os.RemoveAll(s.cache.Dir()))
}
