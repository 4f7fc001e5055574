package memory

import (
	"context"
	"runtime"
	"runtime/debug"
	"time"

	"github.com/proa-project/proa/internal/sys/pace"
)

const (
	// busyPeriod is the heap sampling period during startup.
	busyPeriod = 500 * time.Millisecond
	// maxBusy is how long a process that stays busy counts as starting.
	maxBusy = 10 * time.Second
	// settleTime is how long the components fill their caches after the node is Ready, even if it has no pods.
	settleTime = 2500 * time.Millisecond
)

// startupPercent returns GOGC during startup, given the live heap's size. It allows about 128 MiB of garbage, and a large
// heap no more than Go's default.
func startupPercent(live uint64) int {
	const garbage, least, most = 128 << 20, 100, 400
	return int(min(max(garbage*100/max(live, 1), least), most))
}

// RelaxGC makes garbage collections less frequent, and returns when the process first becomes idle. It is meant for startup,
// when most allocations stay live and collections free little. That includes the start of the node's existing pods.
func RelaxGC(ctx context.Context) {
	previous := debug.SetGCPercent(startupPercent(0))
	set := func(percent int, live uint64) { setUsualPercent(percent, live, collectionsAreCostly(DefaultPolicy())) }
	runtime.GC() // frees the ballast of package gcpause, which would count as live data

	live := whileBusy(ctx, readHeap, func(live uint64) { set(startupPercent(live), live) })
	set(previous, live)
}

// Reclaim returns unused memory to the kernel once the startup's work is done, and again whenever the process becomes idle.
// It runs until ctx is cancelled.
func Reclaim(ctx context.Context) error {
	// A process that is still busy would fault the released pages back in.
	pace.Sleep(ctx, settleTime)
	whileBusy(ctx, readHeap, func(uint64) {})
	if ctx.Err() != nil {
		return nil
	}
	return Run(ctx, DefaultPolicy())
}

// whileBusy calls busy after each period in which the process has allocated much. It returns the live heap's size after the
// first other period, after maxBusy, or when ctx is cancelled.
func whileBusy(ctx context.Context, heap func() (allocated, live uint64), busy func(live uint64)) uint64 {
	allocated, live := heap()
	for began := time.Now(); time.Since(began) < maxBusy && pace.Sleep(ctx, busyPeriod); {
		before := allocated
		allocated, live = heap()
		if allocated-before <= DefaultPolicy().IdleBytes {
			break
		}
		busy(live)
	}
	return live
}
