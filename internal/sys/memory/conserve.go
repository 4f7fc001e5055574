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
// competes with the pods. It does nothing if the heap is already large, because collections then cost too much CPU time.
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

// setUsualPercent sets GOGC, at once or when the last Conserve ends.
func setUsualPercent(percent int) {
	collector.Lock()
	defer collector.Unlock()
	collector.usual = percent
	if collector.conserving == 0 {
		debug.SetGCPercent(percent)
	}
}
