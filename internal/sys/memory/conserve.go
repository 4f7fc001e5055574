package memory

import (
	"runtime/debug"
	"runtime/metrics"
	"sync"
)

// conservingPercent returns GOGC during Conserve, given the live heap's size. It allows about 24 MiB of garbage.
func conservingPercent(live uint64) int {
	const garbage, least, most = 24 << 20, 8, 25
	return int(min(max(garbage*100/max(live, 1), least), most))
}

// collector is the one writer of GOGC, once the process has started.
var collector struct {
	sync.Mutex
	conserving int // calls of Conserve that have not ended
	usual      int // the GOGC that applies without them
}

// Conserve collects garbage early until end is called, for background work that nobody waits for and whose peak memory
// competes with the pods. It does nothing while collections are costly.
func Conserve() (end func()) {
	if collectionsAreCostly(DefaultPolicy()) {
		return func() {}
	}

	collector.Lock()
	defer collector.Unlock()
	if collector.conserving++; collector.conserving == 1 {
		_, live := readHeap()
		collector.usual = debug.SetGCPercent(conservingPercent(live))
	}
	return func() {
		collector.Lock()
		defer collector.Unlock()
		if collector.conserving--; collector.conserving == 0 {
			debug.SetGCPercent(collector.usual)
		}
	}
}

// collectionsAreCostly reports whether the part of the heap that has pointers is large. A backup's index has none.
func collectionsAreCostly(p Policy) bool {
	s := []metrics.Sample{{Name: "/gc/scan/heap:bytes"}}
	metrics.Read(s)
	return s[0].Value.Uint64() >= p.LargeHeap
}

// setUsualPercent sets GOGC: at once if collections are costly, and otherwise when no Conserve is left.
func setUsualPercent(percent int, live uint64, costly bool) {
	collector.Lock()
	defer collector.Unlock()
	collector.usual = percent
	if collector.conserving > 0 && !costly {
		percent = conservingPercent(live)
	}
	debug.SetGCPercent(percent)
}
