package deploy

import (
	"context"
	"errors"
	"fmt"

	"github.com/proa-project/proa/internal/cluster/quickstart"
	"github.com/proa-project/proa/internal/runtime/images"
)

// ImportImage imports the image of the first pod, which is built in, if it is missing.
func ImportImage(ctx context.Context, store *images.Store) error {
	if _, err := store.Get(ctx, quickstart.Ref); !errors.Is(err, images.ErrNotFound) {
		return err
	}
	archive, err := quickstart.Image()
	if err != nil {
		return err
	}
	defer archive.Close()
	if _, err := store.Import(ctx, archive, images.ImportOptions{Pinned: true}); err != nil {
		return fmt.Errorf("import the quickstart image: %w", err)
	}
	return nil
}
