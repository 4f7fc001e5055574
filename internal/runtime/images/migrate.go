package images

import (
	"context"
	"path/filepath"

	"github.com/proa-project/proa/internal/sys/fspath"
)

// migrateUnrecordedLayers calls recordLayers for a container that an earlier version has created. The caller holds s.users.mu.
func (s *Store) migrateUnrecordedLayers(ctx context.Context, dir, imageID string) {
	if fspath.Exists(filepath.Join(dir, layersFile)) {
		return
	}
	if img, err := s.load(ctx, imageID, true); err == nil {
		dirs, _ := s.lowerDirs(ctx, img.layers, RootFSOptions{}) // fails only with ID mappings
		_ = recordLayers(dir, dirs)                              // the disk may be full
	}
}
