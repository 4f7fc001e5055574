// Package syscallwatch reports the system calls that the default seccomp profile denies. It only reads their results,
// with an eBPF program on the kernel's sys_exit tracepoint, and changes neither the profile nor how containers start.
//
// An active tracepoint adds a little to every system call on the host. It is therefore attached only for a Window after a
// container's start or an exec session.
package syscallwatch

import (
	"context"
	"errors"
	"io"
	"path/filepath"
	"sync"
	"time"

	"github.com/opencontainers/runtime-spec/specs-go"
	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/kube/observation"
)

const (
	// Window is how long a container is watched.
	Window     = 5 * time.Minute
	pollPeriod = 2 * time.Second
)

// Container is a container under the default seccomp profile.
type Container struct {
	Pod     observation.Pod
	Name    string
	Cgroup  string         // path in the cgroup hierarchy
	Process *specs.Process // its capabilities determine the profile
}

type watched struct {
	Container
	until    time.Time
	reported counters
}

// Watcher watches containers. It is safe for concurrent use.
type Watcher struct {
	record observation.Recorder

	mu         sync.Mutex
	tracer     *tracer // nil while detached
	until      time.Time
	err        error               // why the last container could not be watched
	containers map[uint64]*watched // by cgroup ID
}

// New returns a Watcher that has not touched the kernel yet.
func New(record observation.Recorder) *Watcher {
	return &Watcher{record: record, containers: map[uint64]*watched{}}
}

// Watch starts or extends the Window of a container, whose cgroup must exist. Poll reports a failure.
func (w *Watcher) Watch(c Container) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.err = w.watch(c)
}

func (w *Watcher) watch(c Container) error {
	id, err := cgroupID(c.Cgroup)
	if err == nil && w.tracer == nil {
		w.tracer, err = attach()
	}
	if err != nil {
		return err
	}
	if w.containers[id] == nil {
		if err := w.tracer.counts.Put(id, &counters{}); err != nil {
			return err
		}
		w.containers[id] = &watched{Container: c}
	}
	w.until = time.Now().Add(Window)
	w.containers[id].until = w.until
	return nil
}

// cgroupID returns the ID of a cgroup in the v2 hierarchy, which most cgroup v1 hosts also mount.
func cgroupID(path string) (uint64, error) {
	for _, root := range []string{"/sys/fs/cgroup", "/sys/fs/cgroup/unified"} {
		if st := new(unix.Stat_t); unix.Stat(filepath.Join(root, path), st) == nil {
			return st.Ino, nil
		}
	}
	return 0, errors.New("containers have no cgroup v2")
}

// Poll records the denials since the last call, and returns a gap if containers cannot be watched.
func (w *Watcher) Poll() []observation.Gap {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	for id, c := range w.containers {
		_, removed := cgroupID(c.Cgroup) // check first, so that the last read is complete
		var counts counters
		if w.tracer.counts.Lookup(id, &counts) == nil && counts != c.reported {
			for name, count := range denials(c.Process, &c.reported, &counts) {
				seen := observation.Once(observation.Failure{Kind: observation.Syscall, Container: c.Name, Name: name}, now)
				seen.Count = count
				w.record(c.Pod, seen)
			}
			c.reported = counts
		}
		if removed != nil || now.After(c.until) {
			_ = w.tracer.counts.Delete(id) // fails only for a missing key
			delete(w.containers, id)
		}
	}
	if w.err != nil {
		return []observation.Gap{{What: "system calls", Because: w.err.Error()}}
	}
	return nil
}

// Run polls, and detaches from the tracepoint after the last Window, until ctx is cancelled.
func (w *Watcher) Run(ctx context.Context) error {
	for tick := time.Tick(pollPeriod); ctx.Err() == nil; {
		select {
		case <-ctx.Done():
		case <-tick:
			w.Poll()
		}
		if idle := w.release(ctx.Err() != nil); idle != nil {
			idle.Close() // waits for an RCU grace period, so it must not hold the lock
		}
	}
	return nil
}

// release hands over the tracer if it is no longer needed.
func (w *Watcher) release(exiting bool) (idle io.Closer) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.tracer != nil && (exiting || time.Now().After(w.until)) {
		idle, w.tracer = w.tracer, nil
		clear(w.containers)
	}
	return idle
}
