package memory

import (
	"context"
	"runtime/debug"
	"runtime/metrics"
	"time"
)

// interval is the heap sampling period.
const interval = 5 * time.Second

// Run reclaims memory immediately, and then whenever the process becomes idle, until ctx is cancelled. Call it after
// startup.
func Run(ctx context.Context, p Policy) error {
	allocated, _ := readHeap()
	s := state{allocated: allocated, heapReclaimed: allocated, binaryReleased: allocated}
	if err := reclaim(action{heap: true, binary: true}); err != nil {
		return err
	}
	lastSmall := time.Now()
	ticks := time.NewTicker(interval)
	defer ticks.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case now := <-ticks.C:
			allocated, live := readHeap()
			if live < p.LargeHeap {
				lastSmall = now
			}
			limit := uint64(debug.SetMemoryLimit(-1))
			setUsualPercent(gcPercent(p, live, allocated-s.allocated, limit, now.Sub(lastSmall)), live, collectionsAreCostly(p))

			var a action
			s, a = decide(p.scaled(live), s, allocated, now)
			if err := reclaim(a); err != nil {
				return err
			}
		}
	}
}

// readHeap returns the total of bytes allocated so far, and the live bytes at the last
// garbage collection.
func readHeap() (allocated, live uint64) {
	s := []metrics.Sample{{Name: "/gc/heap/allocs:bytes"}, {Name: "/gc/heap/live:bytes"}}
	metrics.Read(s)
	return s[0].Value.Uint64(), s[1].Value.Uint64()
}

func reclaim(a action) error {
	if a.heap {
		if err := ReleaseHeap(); err != nil {
			return err
		}
	}
	if a.binary {
		return ReleaseBinary()
	}
	return nil
}
