// Package syscallwatch reports the system calls that the default seccomp profile denies. It only reads their results,
// with an eBPF program on the kernel's sys_exit tracepoint, and changes neither the profile nor how containers start.
//
// An active tracepoint slows every system call on the host. It is therefore attached only for a short window after a
// container's start or an exec session.
package syscallwatch

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/opencontainers/runtime-spec/specs-go"
	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/kube/observation"
)

const (
	// Window is how long a container is watched.
	Window = 30 * time.Second
	// A container that has been restarted may fail the same way again, so it gets longer.
	restartWindow = 5 * time.Minute

	pollPeriod = 2 * time.Second
)

// Container is a container under the default seccomp profile.
type Container struct {
	Pod       observation.Pod
	Name      string
	Cgroup    string         // path in the cgroup hierarchy
	Process   *specs.Process // its capabilities determine the profile
	Starting  bool
	Restarted bool
}

// watchedUntil returns the end of the container's window, which a later event never shortens.
func (c Container) watchedUntil(now, current time.Time) time.Time {
	until := now.Add(Window)
	if c.Starting && c.Restarted {
		until = now.Add(restartWindow)
	}
	if until.Before(current) {
		return current
	}
	return until
}

type watched struct {
	Container
	until    time.Time
	reported counters
}

// Watcher watches containers. It is safe for concurrent use.
type Watcher struct {
	record observation.Recorder
	root   string // see unifiedRoot

	mu         sync.Mutex
	tracer     *tracer // nil while detached
	until      time.Time
	err        error               // why the last container could not be watched
	containers map[uint64]*watched // by cgroup ID
}

// New returns a Watcher that is not attached yet.
func New(record observation.Recorder) *Watcher {
	return &Watcher{record: record, root: unifiedRoot(), containers: map[uint64]*watched{}}
}

// Watch starts or extends the window of a container. Poll reports a failure.
func (w *Watcher) Watch(c Container) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.err = w.watch(c)
}

// Abandon removes the cgroup that Watch may have created for a container that then failed to start.
func (w *Watcher) Abandon(cgroup string) {
	if w.root != "" {
		_ = unix.Rmdir(filepath.Join(w.root, cgroup)) // usually the keeper has removed it
	}
}

func (w *Watcher) watch(c Container) (err error) {
	if w.root == "" {
		return errors.New("the host has no cgroup v2 mount")
	}
	if w.tracer == nil {
		if w.tracer, err = attach(); err != nil {
			return err
		}
	}
	if c.Starting { // the keeper creates the cgroup concurrently, and its ID is needed before the command runs
		_ = os.MkdirAll(filepath.Join(w.root, c.Cgroup), 0o755) // cgroupID reports a failure
	}
	id, err := w.cgroupID(c.Cgroup)
	if err != nil {
		return err
	}
	if w.containers[id] == nil {
		if err := w.tracer.counts.Put(id, &counters{}); err != nil {
			return err
		}
		w.containers[id] = &watched{Container: c}
	}
	w.until = time.Now().Add(Window) // short-lived containers must not attach and detach at every start
	w.containers[id].until = c.watchedUntil(time.Now(), w.containers[id].until)
	return nil
}

// unifiedRoot returns the mount point of the cgroup v2 hierarchy, which most cgroup v1 hosts also have, or "".
func unifiedRoot() string {
	for _, root := range []string{"/sys/fs/cgroup", "/sys/fs/cgroup/unified"} {
		if st := new(unix.Statfs_t); unix.Statfs(root, st) == nil && st.Type == unix.CGROUP2_SUPER_MAGIC {
			return root
		}
	}
	return ""
}

func (w *Watcher) cgroupID(path string) (uint64, error) {
	var st unix.Stat_t
	if err := unix.Stat(filepath.Join(w.root, path), &st); err != nil {
		return 0, fmt.Errorf("find a container's cgroup: %w", err)
	}
	return st.Ino, nil
}

// Poll records the denials since the last call, and returns a gap if containers cannot be watched.
func (w *Watcher) Poll() []observation.Gap {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	for id, c := range w.containers {
		_, removed := w.cgroupID(c.Cgroup) // check first, so that the last read is complete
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

// Run polls, and detaches from the tracepoint after the last window, until ctx is cancelled.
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

// Close detaches from the tracepoint. It is needed only without Run.
func (w *Watcher) Close() error {
	if idle := w.release(true); idle != nil {
		return idle.Close()
	}
	return nil
}

// release hands over the tracer if it is no longer needed.
func (w *Watcher) release(exiting bool) (idle io.Closer) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.tracer != nil && (exiting || len(w.containers) == 0 && time.Now().After(w.until)) {
		idle, w.tracer = w.tracer, nil
		clear(w.containers)
	}
	return idle
}
