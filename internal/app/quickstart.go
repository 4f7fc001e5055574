package app

import (
	"context"
	"errors"
	"fmt"

	"github.com/proa-project/proa/internal/cluster/quickstart"
	"github.com/proa-project/proa/internal/runtime/images"
)

// importQuickstart imports the image of the first pod, which is built in, if it is missing.
func (s *server) importQuickstart(ctx context.Context) error {
	if _, err := s.images.Get(ctx, quickstart.Ref); !errors.Is(err, images.ErrNotFound) {
		return err
	}
	archive, err := quickstart.Image()
	if err != nil {
		return err
	}
	defer archive.Close()
	if _, err := s.images.Import(ctx, archive, images.ImportOptions{Pinned: true}); err != nil {
		return fmt.Errorf("import the quickstart image: %w", err)
	}
	return nil
}
