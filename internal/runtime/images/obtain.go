package images

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"

	"github.com/opencontainers/go-digest"

	"github.com/proa-project/proa/internal/runtime/images/layercache"
)

// obtain makes the store hold the layer's files in the cache. It takes those of another store if it can prove its access
// to the layer, and otherwise extracts them.
func (l *layer) obtain(ctx context.Context) (layercache.Layer, error) {
	cache := l.store.cache
	if _, err := cache.Lookup(l.chainID, l.parent); err != nil {
		release, err := cache.Claim(ctx, l.chainID)
		if err != nil {
			return layercache.Layer{}, err
		}
		defer release()
	}
	recorded := func(origin string) string { return cache.Proof(l.chainID, origin) }
	if p, ok := l.layers.(prover); ok && p.prove(ctx, l.desc, recorded) {
		if files, err := l.adopt(ctx); err == nil {
			l.tracker.downloaded(l.desc.Size)
			return files, nil
		}
	}
	blob, err := l.layers.open(ctx, l.desc)
	if err != nil {
		return layercache.Layer{}, err
	}
	files, work, err := l.adoptOrExtract(ctx, blob)
	var origin, proof string
	if p, ok := blob.(provable); ok && err == nil {
		origin, proof = p.proof()
	}
	blob.release(err == nil) // before the flush, which would write it to the disk
	if work != nil {
		defer work.Close()
		files, err = work.Publish(ctx, l.chainID, l.parent)
	}
	if err == nil && origin != "" {
		_ = cache.AddProof(l.chainID, origin, proof) // without it, the next store downloads the layer
	}
	return files, err
}

// adopt holds the files that are in the cache.
func (l *layer) adopt(ctx context.Context) (layercache.Layer, error) {
	if err := l.store.holder.Hold(ctx, l.chainID); err != nil {
		return layercache.Layer{}, err
	}
	return l.store.cache.Lookup(l.chainID, l.parent)
}

// adoptOrExtract verifies the blob, and returns either the files that are in the cache or new ones to publish.
func (l *layer) adoptOrExtract(ctx context.Context, blob layerBlob) (layercache.Layer, *layercache.Work, error) {
	if _, err := l.store.cache.Lookup(l.chainID, l.parent); err == nil {
		diffID := l.desc.Digest // of an uncompressed layer
		if diffID != l.diffID {
			diffID, err = readLayer(ctx, l.desc, blob.reader(), func(io.Reader) error { return nil })
		}
		if err := l.verify(blob, diffID, err); err != nil {
			return layercache.Layer{}, nil, err
		}
		if files, err := l.adopt(ctx); !errors.Is(err, layercache.ErrMissing) {
			return files, nil, err
		}
	}
	work, err := l.extract(ctx, blob)
	if errors.Is(err, errNeedsParent) {
		if err = l.awaitParent(ctx); err == nil {
			work, err = l.extract(ctx, blob)
		}
	}
	return layercache.Layer{}, work, err
}

// extract extracts the blob and verifies both digests. It returns errNeedsParent if the layer turns out to depend on
// layers that are not committed yet.
func (l *layer) extract(ctx context.Context, blob layerBlob) (*layercache.Work, error) {
	parents, err := l.parentDirs(ctx)
	if err != nil {
		return nil, err
	}
	work, err := l.store.holder.Begin(ctx)
	if err != nil {
		return nil, err
	}
	diffID, err := newExtraction(work.Dir(), l.parent == "", parents).run(ctx, l.desc, blob.reader())
	if !errors.Is(err, errNeedsParent) {
		err = l.verify(blob, diffID, err)
	}
	if err != nil {
		work.Close()
		return nil, err
	}
	return work, nil
}

// parentDirs returns the directories of the layers below, or nil if they are not committed yet.
func (l *layer) parentDirs(ctx context.Context) (dirs []string, err error) {
	select {
	case <-l.below:
	default:
		return nil, nil
	}
	parents, err := l.store.chain(ctx, l.parent)
	if err != nil {
		return nil, err
	}
	for _, p := range parents {
		dir, err := filepath.EvalSymlinks(p.dir)
		if err != nil {
			return nil, err
		}
		dirs = append(dirs, dir)
	}
	return dirs, nil
}

// verify checks both digests, given the result of reading the blob.
func (l *layer) verify(blob layerBlob, diffID digest.Digest, err error) error {
	if isDiskFull(err) || errors.Is(err, ErrUnsupported) {
		return err
	}
	// A failed or corrupt download is the cause of any other error.
	if err := blob.verify(); err != nil {
		return err
	}
	switch {
	case errors.Is(err, io.ErrUnexpectedEOF):
		return fmt.Errorf("%w: layer %s: %w", ErrCorrupt, l.desc.Digest, err)
	case err != nil:
		return fmt.Errorf("unpack layer %s: %w", l.desc.Digest, err)
	case diffID != l.diffID:
		return fmt.Errorf("%w: layer %s has the diff ID %s, and the config specifies %s", ErrCorrupt, l.desc.Digest, diffID, l.diffID)
	}
	return nil
}
