package syscallwatch

import (
	"maps"
	"testing"
	"time"

	"github.com/opencontainers/runtime-spec/specs-go"
	"golang.org/x/sys/unix"
)

func TestOnlyCallsThatTheProfileDeniesAreReported(t *testing.T) {
	before := counters{unix.SYS_KEYCTL: 65535, unix.SYS_BPF: 4}
	after := counters{unix.SYS_KEYCTL: 1, unix.SYS_BPF: 4, unix.SYS_UNSHARE: 3, unix.SYS_CLONE: 1, unix.SYS_KILL: 1}
	for capability, want := range map[string]map[string]int{
		"CAP_CHOWN":     {"keyctl": 2, "unshare": 3, "clone": 1},
		"CAP_SYS_ADMIN": {"keyctl": 2},
	} {
		process := &specs.Process{Capabilities: &specs.LinuxCapabilities{Bounding: []string{capability}}}
		if got := denials(process, &before, &after); !maps.Equal(got, want) {
			t.Errorf("with %s: %v, want %v", capability, got, want)
		}
	}
}

func TestAContainerThatCannotBeWatchedIsAGap(t *testing.T) {
	w := &Watcher{} // as without cgroup v2
	w.Watch(Container{Cgroup: "/no/such/cgroup"})
	if gaps := w.Poll(); len(gaps) != 1 {
		t.Errorf("gaps: %v", gaps)
	}
}

func TestTheTracepointStaysOnlyWhileAContainerIsWatched(t *testing.T) {
	now := time.Now()
	long := Container{Starting: true, Restarted: true}.watchedUntil(now, time.Time{})
	if first, exec := (Container{Starting: true}).watchedUntil(now, time.Time{}), (Container{}).watchedUntil(now, long); !first.Before(long) || !exec.Equal(long) {
		t.Errorf("a first run until %s, a restart until %s, and after an exec %s", first, long, exec)
	}
	w := &Watcher{tracer: &tracer{}, containers: map[uint64]*watched{1: {until: long}}}
	if w.release(false) != nil {
		t.Error("detached while a container is watched")
	}
	if clear(w.containers); w.release(false) == nil {
		t.Error("still attached after the container has exited")
	}
}
