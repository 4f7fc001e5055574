package images

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync"
	"sync/atomic"

	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"

	"github.com/proa-project/proa/internal/kube/pullerror"
)

const (
	// pullConnections limits the concurrent requests of one pull. Pulls do not share the limit, so that a small image
	// does not wait for a large one.
	pullConnections = 4

	// A large layer is fetched in at most maxRanges ranges of at least minRange bytes. Shorter ranges leave less data to
	// unpack after the download finishes, but each range costs a request and usually a redirect.
	minRange  = 8 << 20
	maxRanges = 64

	// resumeAttempts limits how often one pull resumes a range whose connection was lost.
	resumeAttempts = 5
)

// downloads is the layerSource of a pull. It fetches layers from a registry.
type downloads struct {
	remote      *remote
	dir         string
	connections *semaphore.Weighted
	partial     *partialPull
	tracker     *tracker
}

// download is a layer that is being downloaded and verified.
type download struct {
	*downloads
	desc   ocispec.Descriptor
	spool  *spool
	source atomic.Pointer[source] // the endpoint that served the blob's last range
	ctx    context.Context        // cancels the download and its readers
	cancel context.CancelCauseFunc
	tasks  sync.WaitGroup
	err    error // error from downloading or verifying the blob
}

// open implements layerSource.
func (d *downloads) open(ctx context.Context, desc ocispec.Descriptor) (layerBlob, error) {
	if err := desc.Digest.Validate(); err != nil || desc.Size < 0 {
		return nil, fmt.Errorf("%w: a layer has an invalid digest or size", ErrCorrupt)
	}
	l := &download{downloads: d, desc: desc, spool: d.partial.take(desc)}
	if l.spool == nil {
		var err error
		if l.spool, err = newSpool(d.dir, desc.Size); err != nil {
			return nil, err
		}
	}
	l.ctx, l.cancel = context.WithCancelCause(ctx)
	l.tasks.Go(func() {
		if err := l.fetch(l.ctx); err != nil {
			l.cancel(err)
		}
	})
	l.tasks.Go(func() { l.err = l.checkDigest() })
	return l, nil
}

func (l *download) reader() io.Reader { return l.spool.reader(l.ctx) }

func (l *download) verify() error {
	l.tasks.Wait()
	return l.err
}

func (l *download) release(unpacked bool) {
	l.cancel(nil)
	l.tasks.Wait()
	if unpacked {
		l.spool.close()
		return
	}
	l.partial.keep(l.desc, l.spool)
}

func (l *download) checkDigest() error {
	verifier := l.desc.Digest.Verifier()
	if _, err := io.CopyBuffer(verifier, l.reader(), make([]byte, chunkSize)); err != nil {
		return err
	}
	if !verifier.Verified() {
		return fmt.Errorf("%w: layer %s does not match its digest", ErrCorrupt, l.desc.Digest)
	}
	return nil
}

// fetch downloads the part of the blob that is not yet in the spool file. containerd's concurrent fetch is not used: its
// range requests are open-ended, so it must drop the connection after each range, and it buffers the ranges in memory.
func (l *download) fetch(ctx context.Context) error {
	start, _ := l.spool.prefix()
	l.tracker.downloaded(start)
	size := l.desc.Size
	if int64(len(l.desc.Data)) == size { // the blob is embedded in the manifest
		l.tracker.downloaded(size - start)
		return l.spool.write(l.desc.Data, 0, 0)
	}
	length := max(minRange, size/maxRanges)
	g, ctx := errgroup.WithContext(ctx)
	for first := true; start < size; first = false {
		if err := l.connections.Acquire(ctx, 1); err != nil {
			g.Go(func() error { return err })
			break
		}
		r := &byteRange{start: start, next: start, end: start + min(length, size-start), size: size, opened: make(chan struct{})}
		r.extends = first
		g.Go(func() error {
			defer l.connections.Release(1)
			return l.fetchRange(ctx, r)
		})
		if first { // wait for the first response, which shows whether the server supports ranges
			<-r.opened
		}
		start = r.end
	}
	return g.Wait()
}

// fetchRange downloads a range. It resumes after a lost connection if the failed attempt made progress.
func (l *download) fetchRange(ctx context.Context, r *byteRange) error {
	opened := sync.OnceFunc(func() { close(r.opened) })
	defer opened()
	for attempt := 1; ; attempt++ {
		before := r.next
		body, source, err := l.remote.open(context.WithValue(ctx, byteRangeKey{}, r), l.desc, r.next)
		if err != nil {
			return err
		}
		if attempt == 1 && r.extends && !r.honored.Load() {
			r.end = r.size
		}
		if r.end == r.size {
			l.source.Store(source)
		}
		opened()
		err = l.copyRange(body, r)
		body.Close()
		if err == nil || ctx.Err() != nil || r.next == before || attempt == resumeAttempts || remoteFailure(err).Class != pullerror.Interrupted {
			return err
		}
	}
}

func (l *download) copyRange(body io.Reader, r *byteRange) error {
	buf := make([]byte, min(chunkSize, r.end-r.next))
	for r.next < r.end {
		n, err := body.Read(buf[:min(int64(len(buf)), r.end-r.next)])
		if err := l.spool.write(buf[:n], r.start, r.next); err != nil {
			return err
		}
		r.next += int64(n)
		l.tracker.downloaded(int64(n))
		if errors.Is(err, io.EOF) {
			err = io.ErrUnexpectedEOF
		}
		if err != nil && r.next < r.end {
			return err
		}
	}
	return nil
}

// byteRange is the part of a blob that one request fetches. It reaches the transport through the request's context,
// because containerd's fetcher can only specify where a range starts.
type byteRange struct {
	start, next, end int64
	size             int64         // size of the whole blob
	extends          bool          // extend the range to the end of the blob if the server ignores ranges
	opened           chan struct{} // closed when the range's end offset is final
	honored          atomic.Bool   // the server has responded with a range
}

type byteRangeKey struct{}

// requestRange sets a blob request's Range header from the byteRange in its context. It returns that range, or nil.
func requestRange(req *http.Request) *byteRange {
	r, _ := req.Context().Value(byteRangeKey{}).(*byteRange)
	// Skip token requests, which share the context but have no Accept header.
	if r == nil || req.Header.Get("Accept") == "" {
		return nil
	}
	// Always specify the end offset, because go-containerregistry's registry rejects open-ended ranges.
	if from := req.Header.Get("Range"); r.end < r.size || from != "" {
		req.Header.Set("Accept-Encoding", "identity") // a range of an encoded response cannot be decoded
		req.Header.Set("Range", fmt.Sprint(cmp.Or(from, "bytes=0-"), r.end-1))
	}
	return r
}

// observe records whether the server supports ranges. r may be nil.
func (r *byteRange) observe(resp *http.Response) {
	if r != nil && resp.StatusCode == http.StatusPartialContent {
		r.honored.Store(true)
	}
}
