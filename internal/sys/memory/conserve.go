package memory

import (
	"runtime/debug"
	"sync"
)

// conservingPercent is GOGC during Conserve.
const conservingPercent = 20

// collector is the one writer of GOGC, once the process has started.
var collector struct {
	sync.Mutex
	conserving int // calls of Conserve that have not ended
	usual      int // the GOGC that applies without them
}

// Conserve collects garbage early until end is called, for background work that nobody waits for and whose peak memory
// competes with the pods. It does nothing while the heap is large, because collections then cost too much CPU time.
func Conserve() (end func()) {
	if _, live := readHeap(); live >= DefaultPolicy().LargeHeap {
		return func() {}
	}

	collector.Lock()
	defer collector.Unlock()
	if collector.conserving++; collector.conserving == 1 {
		collector.usual = debug.SetGCPercent(conservingPercent)
	}
	return func() {
		collector.Lock()
		defer collector.Unlock()
		if collector.conserving--; collector.conserving == 0 {
			debug.SetGCPercent(collector.usual)
		}
	}
}

// setUsualPercent sets GOGC: at once if the heap is large, and otherwise when no Conserve is left.
func setUsualPercent(percent int, isLarge bool) {
	collector.Lock()
	defer collector.Unlock()
	collector.usual = percent
	if collector.conserving > 0 && !isLarge {
		percent = conservingPercent
	}
	debug.SetGCPercent(percent)
}
