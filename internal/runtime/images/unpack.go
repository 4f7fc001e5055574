package images

import (
	"context"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"

	"github.com/containerd/containerd/v2/core/content"
	"github.com/containerd/containerd/v2/core/diff"
	cimages "github.com/containerd/containerd/v2/core/images"
	"github.com/containerd/containerd/v2/core/mount"
	"github.com/containerd/containerd/v2/core/unpack"
	"github.com/containerd/containerd/v2/pkg/archive"
	"github.com/containerd/platforms"
	"github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
	"golang.org/x/sys/unix"
)

// ingest walks from target to the manifest for the platform, its config and its layers. It
// calls fetch for each of them (nil if they are stored already) and unpacks missing layers.
// ctx must have a lease.
func (s *Store) ingest(ctx context.Context, target ocispec.Descriptor, platform platforms.MatchComparer, fetch cimages.HandlerFunc, t *tracker) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	unpacker, err := unpack.NewUnpacker(ctx, s.content,
		unpack.WithUnpackPlatform(unpack.Platform{
			Snapshotter: s.layers, SnapshotterKey: snapshotter,
			Applier: &applier{content: s.content, sync: !s.config.NoSync, tracker: t},
		}),
		unpack.WithLimiter(s.downloads),
		unpack.WithDuplicationSuppressor(s.blobs),
	)
	if err != nil {
		return err
	}
	g := &gate{}
	handler := g.wrap(unpacker.Unpack(s.children(target, platform, fetch, t)))
	err = cimages.Dispatch(ctx, handler, nil, target)
	if err != nil {
		cancel()
	}
	// When both failed, the unpacker's error is the cause.
	if _, unpackErr := unpacker.Wait(); unpackErr != nil && (err == nil || ctx.Err() == nil) {
		err = unpackErr
	}
	cancel()
	// Cancelled downloads may still be running. They must have ended before the caller
	// removes their unfinished blobs.
	g.close()
	return err
}

// children returns the handler of the walk. For each descriptor it fetches the blob, labels
// it with the blobs that it refers to, for the garbage collection, and returns those that the
// platform needs.
func (s *Store) children(target ocispec.Descriptor, platform platforms.MatchComparer, fetch cimages.HandlerFunc, t *tracker) cimages.Handler {
	labels := cimages.ChildGCLabelsFilterLayers
	if s.config.KeepLayers {
		labels = cimages.ChildGCLabels
	}
	next := cimages.SetChildrenMappedLabels(s.content, cimages.ChildrenHandler(s.content), labels)
	next = cimages.FilterPlatforms(next, platform)
	next = cimages.LimitManifests(next, platform, 1)
	counted := cimages.HandlerFunc(func(ctx context.Context, desc ocispec.Descriptor) ([]ocispec.Descriptor, error) {
		children, err := next(ctx, desc)
		if err == nil && cimages.IsManifestType(desc.MediaType) {
			t.expect(children, layerCount(children))
		}
		return children, err
	})
	if fetch == nil {
		return cimages.Handlers(cimages.HandlerFunc(s.checkSize), counted)
	}
	return cimages.Handlers(cimages.HandlerFunc(s.checkSize), fetch, cimages.HandlerFunc(s.checkSize), counted)
}

// maxMetadataSize limits an index, a manifest and a config, in bytes, since they are read into memory.
// Registries commonly accept manifests of up to 4 MiB.
const maxMetadataSize = 8 << 20

// checkSize rejects metadata that is too large according to its descriptor or, once it is stored, in fact.
func (s *Store) checkSize(ctx context.Context, desc ocispec.Descriptor) ([]ocispec.Descriptor, error) {
	if !cimages.IsIndexType(desc.MediaType) && !cimages.IsManifestType(desc.MediaType) && !cimages.IsConfigType(desc.MediaType) {
		return nil, nil
	}
	size := desc.Size
	if stored, err := s.content.Info(ctx, desc.Digest); err == nil {
		size = max(size, stored.Size)
	}
	if size > maxMetadataSize {
		return nil, fmt.Errorf("%w: %s %s has %d bytes, and the limit is %d", ErrUnsupported, desc.MediaType, desc.Digest, size, maxMetadataSize)
	}
	return nil, nil
}

func layerCount(children []ocispec.Descriptor) (n int) {
	for _, c := range children {
		if cimages.IsLayerType(c.MediaType) {
			n++
		}
	}
	return n
}

// gate counts the running calls of a handler. close rejects new calls and waits for the running ones.
type gate struct {
	mu     sync.Mutex
	closed bool
	inside sync.WaitGroup
}

func (g *gate) wrap(h cimages.Handler) cimages.Handler {
	return cimages.HandlerFunc(func(ctx context.Context, desc ocispec.Descriptor) ([]ocispec.Descriptor, error) {
		if !g.enter() {
			return nil, context.Canceled
		}
		defer g.inside.Done()
		return h.Handle(ctx, desc)
	})
}

func (g *gate) enter() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.closed {
		return false
	}
	g.inside.Add(1)
	return true
}

func (g *gate) close() {
	g.mu.Lock()
	g.closed = true
	g.mu.Unlock()
	g.inside.Wait()
}

// applier unpacks a layer into its directory. Unlike containerd's it mounts nothing, so a killed process leaves no
// mounts.
type applier struct {
	content content.Provider
	sync    bool
	tracker *tracker
}

var _ diff.Applier = (*applier)(nil)

// Apply implements diff.Applier.
func (a *applier) Apply(ctx context.Context, desc ocispec.Descriptor, mounts []mount.Mount, _ ...diff.ApplyOpt) (ocispec.Descriptor, error) {
	dir, opts, err := layerDir(mounts)
	if err != nil {
		return ocispec.Descriptor{}, err
	}
	ra, err := a.content.ReaderAt(ctx, desc)
	if err != nil {
		return ocispec.Descriptor{}, fmt.Errorf("read layer %s: %w", desc.Digest, err)
	}
	defer ra.Close()
	plain, err := decompress(ctx, desc, content.NewReader(ra))
	if err != nil {
		return ocispec.Descriptor{}, err
	}
	defer plain.Close()
	digester := digest.Canonical.Digester()
	counted := &sizeReader{r: io.TeeReader(plain, digester.Hash())}
	if _, err := archive.Apply(ctx, dir, counted, opts...); err != nil {
		return ocispec.Descriptor{}, err
	}
	// The digest includes the padding after the end of the archive.
	if _, err := io.Copy(io.Discard, counted); err != nil {
		return ocispec.Descriptor{}, err
	}
	if a.sync {
		if err := syncFS(dir); err != nil {
			return ocispec.Descriptor{}, err
		}
	}
	a.tracker.unpacked()
	return ocispec.Descriptor{MediaType: ocispec.MediaTypeImageLayer, Size: counted.n, Digest: digester.Digest()}, nil
}

// layerDir returns the directory of a layer from the mounts of the overlay snapshotter. The lowest layer is a bind
// mount. For the others it returns options that convert whiteouts to those of overlayfs.
func layerDir(mounts []mount.Mount) (string, []archive.ApplyOpt, error) {
	if len(mounts) != 1 {
		return "", nil, fmt.Errorf("layer with %d mounts", len(mounts))
	}
	m := mounts[0]
	if m.Type == "bind" {
		return m.Source, nil, nil
	}
	var upper string
	var lower []string
	for _, o := range m.Options {
		if dir, ok := strings.CutPrefix(o, "upperdir="); ok {
			upper = dir
		}
		if dirs, ok := strings.CutPrefix(o, "lowerdir="); ok {
			lower = strings.Split(dirs, ":")
		}
	}
	if upper == "" {
		return "", nil, fmt.Errorf("layer's %s mount has no upper directory", m.Type)
	}
	return upper, []archive.ApplyOpt{archive.WithConvertWhiteout(convertWhiteout), archive.WithParents(lower)}, nil
}

// decompress returns the uncompressed archive of a layer, by the suffixes of its media type.
func decompress(ctx context.Context, desc ocispec.Descriptor, r io.Reader) (io.ReadCloser, error) {
	p := diff.NewProcessorChain(desc.MediaType, r)
	for {
		next, err := diff.GetProcessor(ctx, p, nil)
		if err != nil {
			return nil, fmt.Errorf("%w: layer of type %s: %w", ErrUnsupported, desc.MediaType, err)
		}
		p = next
		if p.MediaType() == ocispec.MediaTypeImageLayer {
			return p, nil
		}
	}
}

type sizeReader struct {
	r io.Reader
	n int64
}

func (s *sizeReader) Read(p []byte) (int, error) {
	n, err := s.r.Read(p)
	s.n += int64(n)
	return n, err
}

// syncFS flushes the file system of dir. A layer must be complete on the disk before the
// metadata refers to it, and syncing its thousands of files one by one takes longer.
func syncFS(dir string) error {
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer f.Close()
	if err := unix.Syncfs(int(f.Fd())); err != nil {
		return fmt.Errorf("flush %s: %w", dir, err)
	}
	return nil
}
