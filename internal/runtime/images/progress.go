package images

import (
	"context"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/containerd/containerd/v2/core/remotes"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
)

// Stage is a phase of a pull or an import.
type Stage string

// The stages in their order. Downloading and unpacking overlap: it is Unpacking from the
// first unpacked layer on.
const (
	Resolving   Stage = "resolving"
	Downloading Stage = "downloading"
	Reading     Stage = "reading" // of an archive
	Unpacking   Stage = "unpacking"
	Done        Stage = "done"
)

// Progress reports the state of a pull or an import.
type Progress struct {
	Stage      Stage `json:"stage"`
	Downloaded int64 `json:"downloaded"` // bytes
	Total      int64 `json:"total"`      // bytes; 0 while unknown
	Layers     int   `json:"layers"`
	Unpacked   int   `json:"unpacked"` // layers
}

// progressInterval is the least time between two reports of downloaded bytes.
const progressInterval = 100 * time.Millisecond

// tracker sums up the progress of one pull or import and reports it.
type tracker struct {
	report func(Progress)

	mu       sync.Mutex
	progress Progress
	reported time.Time
}

func newTracker(report func(Progress)) *tracker {
	if report == nil {
		report = func(Progress) {}
	}
	return &tracker{report: report}
}

// stage begins a stage.
func (t *tracker) stage(stage Stage) {
	t.change(true, func(p *Progress) { p.Stage = stage })
}

// expect adds the blobs of a manifest to the total.
func (t *tracker) expect(blobs []ocispec.Descriptor, layers int) {
	t.change(true, func(p *Progress) {
		for _, b := range blobs {
			p.Total += b.Size
		}
		p.Layers += layers
	})
}

func (t *tracker) downloaded(n int64) {
	t.change(false, func(p *Progress) { p.Downloaded += n })
}

func (t *tracker) unpacked() {
	t.change(true, func(p *Progress) {
		p.Unpacked++
		p.Stage = Unpacking
	})
}

// done reports completion. Content that was already present counts as downloaded and unpacked.
func (t *tracker) done() {
	t.change(true, func(p *Progress) {
		p.Stage, p.Downloaded, p.Unpacked = Done, p.Total, p.Layers
	})
}

func (t *tracker) change(tell bool, fn func(*Progress)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	fn(&t.progress)
	if tell || time.Since(t.reported) >= progressInterval {
		t.reported = time.Now()
		t.report(t.progress)
	}
}

// countingFetcher reports the downloaded bytes to the tracker, and cancels a download that has received nothing for the
// stall timeout.
type countingFetcher struct {
	remotes.Fetcher
	tracker *tracker
	stall   time.Duration
}

func (f countingFetcher) Fetch(ctx context.Context, desc ocispec.Descriptor) (io.ReadCloser, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	rc, err := f.Fetcher.Fetch(ctx, desc)
	if err != nil {
		cancel(nil)
		return nil, err
	}
	stalled := fmt.Errorf("%w: no data received for %s", ErrInterrupted, f.stall)
	timer := time.AfterFunc(f.stall, func() { cancel(stalled) })
	timer.Stop()
	return &countingReader{ReadCloser: rc, tracker: f.tracker, ctx: ctx, cancel: cancel, timer: timer, stall: f.stall}, nil
}

type countingReader struct {
	io.ReadCloser
	tracker *tracker
	ctx     context.Context // of the download
	cancel  context.CancelCauseFunc
	timer   *time.Timer // runs during Read only, so that a slow disk does not count as a stalled download
	stall   time.Duration
}

func (r *countingReader) Read(p []byte) (int, error) {
	r.timer.Reset(r.stall)
	n, err := r.ReadCloser.Read(p)
	r.timer.Stop()
	if err != nil && r.ctx.Err() != nil {
		err = context.Cause(r.ctx)
	}
	r.tracker.downloaded(int64(n))
	return n, err
}

func (r *countingReader) Close() error {
	r.timer.Stop()
	err := r.ReadCloser.Close()
	r.cancel(nil)
	return err
}

// Seek continues an interrupted download at offset.
func (r *countingReader) Seek(offset int64, whence int) (int64, error) {
	if s, ok := r.ReadCloser.(io.Seeker); ok {
		return s.Seek(offset, whence)
	}
	return 0, io.ErrNoProgress
}
