package archiver

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/kube/delays"
	"github.com/proa-project/proa/internal/sys/volumelink"
)

// This file keeps a volume whose disk hangs from holding up a backup. No context interrupts a system call on such a disk.

// diskPatience is how long a disk may take to respond. One that has to spin up needs less.
const diskPatience = 20 * time.Second

var errHung = fmt.Errorf("its disk does not respond within %v", diskPatience)

// probes has the running probe of each volume, by path. It is shared, because each probe that hangs occupies a thread.
var probes sync.Map

type probe struct {
	deadline time.Time
	done     chan struct{}
}

// touch returns when a volume's disk has shown that it responds. The backup reports what fails.
func touch(volume string) {
	dir, err := volumelink.Resolve(volume)
	if err != nil {
		return
	}

	// A file server gets this request, but a local filesystem serves it from memory.
	_ = unix.Statfs(dir, new(unix.Statfs_t))
	var stat unix.Stat_t
	if unix.Stat(dir, &stat) == nil {
		awaitProgress(fmt.Sprintf("/sys/dev/block/%d:%d/stat", unix.Major(stat.Dev), unix.Minor(stat.Dev)))
	}
}

// awaitProgress returns when a block device has completed a request, or has none. A disk that is merely slow thus passes.
func awaitProgress(statistics string) {
	before, isBusy := readRequests(statistics)
	for attempt, completed := 1, before; isBusy && completed == before; attempt++ {
		time.Sleep(delays.Nth(time.Millisecond, time.Second, attempt))
		completed, isBusy = readRequests(statistics)
	}
}

// readRequests returns a block device's counts of completed reads and writes, and whether it has requests in flight.
// The kernel's Documentation/block/stat.rst has the format.
func readRequests(statistics string) (completed [2]string, isBusy bool) {
	const reads, writes, inFlight = 0, 4, 8
	data, _ := os.ReadFile(statistics) // a filesystem may have no block device
	fields := strings.Fields(string(data))
	if len(fields) <= inFlight {
		return completed, false
	}
	return [2]string{fields[reads], fields[writes]}, fields[inFlight] != "0"
}

// findHung returns the names in a storage directory for which touch does not return in time.
func findHung(storage string, touch func(volume string)) map[string]bool {
	entries, _ := os.ReadDir(storage) // the backup reports that
	started := map[string]probe{}
	for _, e := range entries {
		path := filepath.Join(storage, e.Name())
		own := probe{time.Now().Add(diskPatience), make(chan struct{})}
		running, isRunning := probes.LoadOrStore(path, own)
		started[e.Name()] = running.(probe)
		if !isRunning {
			go func() {
				touch(path)
				probes.Delete(path)
				close(own.done)
			}()
		}
	}

	hung := map[string]bool{}
	for name, p := range started {
		select {
		case <-p.done:
		case <-time.After(time.Until(p.deadline)):
			if running, _ := probes.Load(filepath.Join(storage, name)); running == p {
				hung[name] = true
			}
		}
	}
	return hung
}

// unlessHung calls write with the volumes that hang, for it to leave out. If another disk stops responding meanwhile,
// it abandons write and fails, so that the next backup can leave that out too.
func unlessHung(
	ctx context.Context, w io.Writer, find func() map[string]bool, write func(context.Context, io.Writer, map[string]bool) error,
) error {
	known := find()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	out := &gate{to: w}
	defer out.close()

	done := make(chan error, 1)
	go func() { done <- write(ctx, out, known) }()
	for {
		select {
		case err := <-done:
			return err
		case <-time.After(diskPatience / 2):
		}
		for name := range find() {
			if !known[name] && len(done) == 0 {
				return fmt.Errorf("volume %s: %w", name, errHung)
			}
		}
	}
}

// gate keeps an abandoned backup from writing.
type gate struct {
	mu sync.Mutex
	to io.Writer // nil once it is closed
}

func (g *gate) Write(p []byte) (int, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.to == nil {
		return 0, io.ErrClosedPipe
	}
	return g.to.Write(p)
}

func (g *gate) close() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.to = nil
}

// watching runs a backup of a running node's volumes under unlessHung.
func (s Live) watching(
	ctx context.Context, w io.Writer, options VolumeOptions, write func(context.Context, io.Writer, VolumeOptions) error,
) error {
	find := func() map[string]bool { return findHung(s.Layout.Storage(), touch) }
	return unlessHung(ctx, w, find, func(ctx context.Context, w io.Writer, hung map[string]bool) (err error) {
		options.hung = hung
		return write(ctx, w, options)
	})
}
