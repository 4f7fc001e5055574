package images

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/containerd/containerd/v2/core/content"
	"github.com/containerd/containerd/v2/core/snapshots"
	"github.com/containerd/errdefs"
	"github.com/opencontainers/go-digest"
	"github.com/opencontainers/image-spec/identity"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
	"golang.org/x/sync/errgroup"
)

// sharedWorkers is the number of layers that all pulls and imports together may work on, in addition to one layer each.
const sharedWorkers = 6

// layerSource provides the compressed layers of an image.
type layerSource interface {
	open(ctx context.Context, desc ocispec.Descriptor) (layerBlob, error)
}

// layerBlob is a compressed layer, which may still be arriving.
type layerBlob interface {
	// reader returns a new reader of the whole blob. Its data is not verified.
	reader() io.Reader
	// verify waits for the whole blob, and returns an error unless it matches its digest.
	verify() error
	// release ends the use of the blob. Unless it has been unpacked, a later attempt may need it.
	release(unpacked bool)
}

// layer is the work on one layer of an image.
type layer struct {
	ingestion
	desc      ocispec.Descriptor
	diffID    digest.Digest
	chainID   string
	parent    string          // chain ID of the layer below; "" for the lowest
	below     <-chan struct{} // closed when the parent is committed
	committed chan struct{}

	key string // of the active snapshot; "" if there is none
}

// unpack unpacks the missing layers concurrently, commits them from the bottom up, and returns the chain ID of the top
// one. containerd's unpacker is not used: it waits for a whole blob, and in parallel mode it gives implicit parent
// directories the wrong owner and mode.
func (in ingestion) unpack(ctx context.Context, descs []ocispec.Descriptor, diffIDs []digest.Digest) (string, error) {
	if len(descs) != len(diffIDs) {
		return "", fmt.Errorf("%w: the manifest has %d layers and the config has %d", ErrCorrupt, len(descs), len(diffIDs))
	}
	// A chain ID is the hash of two IDs as text, so a malformed diff ID could name another image's layer.
	if slices.ContainsFunc(diffIDs, func(d digest.Digest) bool { return d.Validate() != nil }) {
		return "", fmt.Errorf("%w: the config has an invalid diff ID", ErrCorrupt)
	}
	g, ctx := errgroup.WithContext(ctx)
	own := make(chan struct{}, 1)
	parent, below := "", make(chan struct{})
	close(below)
	for i, chainID := range identity.ChainIDs(slices.Clone(diffIDs)) {
		// Layers get workers in order, so a layer that waits for its parent cannot starve it.
		release, err := acquireWorker(ctx, own, in.store.workers)
		if err != nil {
			g.Go(func() error { return err })
			break
		}
		l := &layer{ingestion: in, desc: descs[i], diffID: diffIDs[i], chainID: chainID.String(), parent: parent, below: below, committed: make(chan struct{})}
		g.Go(func() error {
			defer release()
			if err := l.run(ctx, release); err != nil {
				return err
			}
			in.tracker.unpacked()
			close(l.committed)
			return nil
		})
		parent, below = l.chainID, l.committed
	}
	return parent, g.Wait()
}

// acquireWorker takes a slot of either semaphore. release may be called more than once, from one goroutine.
func acquireWorker(ctx context.Context, own, shared chan struct{}) (release func(), err error) {
	var slot chan struct{}
	select {
	case own <- struct{}{}:
		slot = own
	case shared <- struct{}{}:
		slot = shared
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	return func() {
		if slot != nil {
			<-slot
			slot = nil
		}
	}, nil
}

// run returns when the layer is committed. It calls extracted when only waiting and committing remain.
func (l *layer) run(ctx context.Context, extracted func()) error {
	s := l.store
	if err := s.blobs.Lock(ctx, l.chainID); err != nil {
		return err
	}
	defer s.blobs.Unlock(l.chainID)
	defer l.discard(ctx)
	target, err := l.prepare(ctx)
	if errdefs.IsAlreadyExists(err) {
		l.tracker.downloaded(l.desc.Size)
		return nil
	}
	if err != nil {
		return err
	}
	blob, err := l.layers.open(ctx, l.desc)
	if err != nil {
		return err
	}
	if err = l.fill(ctx, target, blob); err == nil {
		extracted()
		err = l.awaitParent(ctx)
	}
	blob.release(err == nil) // before the flush, which would write it to the disk
	if err != nil {
		return err
	}
	return l.commit(ctx)
}

// prepare creates the active snapshot, on top of the parent if that is committed. If the layer exists, prepare adds it to
// the lease and returns an error that satisfies errdefs.IsAlreadyExists.
func (l *layer) prepare(ctx context.Context) (extraction, error) {
	parent := ""
	select {
	case <-l.below:
		parent = l.parent
	default:
	}
	key := fmt.Sprintf(snapshots.UnpackKeyFormat, rand.Text(), l.chainID)
	mounts, err := l.store.layers.Prepare(ctx, key, parent, snapshots.WithLabels(map[string]string{snapshots.LabelSnapshotRef: l.chainID}))
	if err != nil {
		return extraction{}, err
	}
	l.key = key
	return newExtraction(mounts, l.parent == "")
}

// fill extracts the blob and verifies both digests. A layer that turns out to depend on the layers below it starts again
// when they are committed.
func (l *layer) fill(ctx context.Context, target extraction, blob layerBlob) error {
	diffID, err := target.run(ctx, l.desc, blob.reader())
	if errors.Is(err, errNeedsParent) {
		l.discard(ctx)
		if err := l.awaitParent(ctx); err != nil {
			return err
		}
		if target, err = l.prepare(ctx); err != nil {
			return err
		}
		diffID, err = target.run(ctx, l.desc, blob.reader())
	}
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

func (l *layer) awaitParent(ctx context.Context) error {
	select {
	case <-l.below:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// commit makes the layer usable. Its files must be on the disk first.
func (l *layer) commit(ctx context.Context) error {
	s := l.store
	if !s.config.NoSync {
		if err := syncFS(s.layersPath()); err != nil {
			return err
		}
	}
	if err := s.layers.Commit(ctx, l.chainID, l.key, snapshots.WithParent(l.parent)); err != nil {
		return fmt.Errorf("commit layer %s: %w", l.desc.Digest, err)
	}
	l.key = ""
	return nil
}

// discard removes the active snapshot, if there is one.
func (l *layer) discard(ctx context.Context) {
	if l.key != "" {
		_ = l.store.layers.Remove(context.WithoutCancel(ctx), l.key) // otherwise it is collected with the lease
		l.key = ""
	}
}

// storedLayers provides layers from the content store, which has verified them.
type storedLayers struct{ content.Provider }

func (s storedLayers) open(ctx context.Context, desc ocispec.Descriptor) (layerBlob, error) {
	file, err := s.ReaderAt(ctx, desc)
	if err != nil {
		return nil, fmt.Errorf("read layer %s: %w", desc.Digest, err)
	}
	return storedBlob{file}, nil
}

type storedBlob struct{ file content.ReaderAt }

func (b storedBlob) reader() io.Reader { return io.NewSectionReader(b.file, 0, b.file.Size()) }
func (b storedBlob) verify() error     { return nil }
func (b storedBlob) release(bool)      { b.file.Close() }
