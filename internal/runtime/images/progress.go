package images

import (
	"fmt"
	"math"
	"sync"
	"time"

	"github.com/dustin/go-humanize"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
)

// Stage is a phase of a pull or an import.
type Stage string

// The stages are listed in order. Layers are unpacked as they download, so Unpacking covers only the work left after
// the download.
const (
	Resolving   Stage = "resolving"
	Downloading Stage = "downloading"
	Reading     Stage = "reading" // reading an archive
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

// String describes the progress for users.
func (p Progress) String() string {
	size := func(n int64) string { return humanize.Bytes(uint64(max(n, 0))) }
	switch {
	case p.Stage == Downloading && p.Total > 0:
		return fmt.Sprintf("downloading %s of %s (%.0f%%)", size(p.Downloaded), size(p.Total), math.Floor(100*float64(p.Downloaded)/float64(p.Total)))
	case p.Stage == Reading:
		return "reading " + size(p.Downloaded)
	case p.Stage == Unpacking:
		return fmt.Sprintf("unpacking, %d of %d layers done", p.Unpacked, p.Layers)
	}
	return string(p.Stage)
}

// progressInterval is the minimum time between two reports of downloaded bytes.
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

// stage sets the current stage and reports it.
func (t *tracker) stage(stage Stage) {
	t.change(true, func(p *Progress) { p.Stage = stage })
}

// expect adds the layers of a manifest to the total.
func (t *tracker) expect(layers []ocispec.Descriptor) {
	t.change(true, func(p *Progress) {
		for _, l := range layers {
			p.Total += l.Size
		}
		p.Layers += len(layers)
	})
}

func (t *tracker) downloaded(n int64) {
	t.change(false, func(p *Progress) {
		if p.Downloaded += n; p.Stage == Downloading && p.Downloaded >= p.Total {
			p.Stage, t.reported = Unpacking, time.Time{}
		}
	})
}

func (t *tracker) unpacked() {
	t.change(true, func(p *Progress) { p.Unpacked++ })
}

// done reports completion. Content that was already present counts as downloaded and unpacked.
func (t *tracker) done() {
	t.change(true, func(p *Progress) {
		p.Stage, p.Downloaded, p.Unpacked = Done, p.Total, p.Layers
	})
}

func (t *tracker) current() Progress {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.progress
}

func (t *tracker) change(notify bool, fn func(*Progress)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	fn(&t.progress)
	if notify || time.Since(t.reported) >= progressInterval {
		t.reported = time.Now()
		t.report(t.progress)
	}
}
