package fake

import (
	"context"
	"os"
	"path/filepath"
)

// Checkpoint writes an empty inventory, the one image that every checkpoint has.
func (k *Keeper) Checkpoint(ctx context.Context, id, dir string) error {
	if err := k.begin(ctx, "Checkpoint"); err != nil {
		return err
	}
	defer k.mu.Unlock()
	if _, err := k.runningLocked(id); err != nil {
		return err
	}

	images := filepath.Join(dir, "checkpoint")
	if err := os.Mkdir(images, 0o700); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(images, "inventory.img"), nil, 0o600)
}
