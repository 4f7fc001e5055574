package memory

import (
	"runtime"
	"runtime/debug"
	"sync"
	"time"
)

// startupGCPercent is the value of GOGC during startup.
const startupGCPercent = 400

// maxRelaxed limits how long GOGC stays raised during startup. If startup takes longer, the cluster is large, and
// letting the heap grow to five times the live data would use too much memory.
const maxRelaxed = 2 * time.Second

// RelaxGC makes garbage collections less frequent until restore is called, and for at most maxRelaxed. It is meant for
// startup, when most allocations stay live and collections free little.
func RelaxGC() (restore func()) {
	go runtime.GC() // frees the ballast of package gcpause, which would count as live data
	previous := debug.SetGCPercent(startupGCPercent)
	restore = sync.OnceFunc(func() { debug.SetGCPercent(previous) })
	time.AfterFunc(maxRelaxed, restore)
	return restore
}
