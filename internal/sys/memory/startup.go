package memory

import (
	"runtime/debug"
	"sync"
	"time"
)

// startupGCPercent is the value of GOGC during startup.
const startupGCPercent = 400

// maxRelaxed limits how long startupGCPercent applies. A longer startup is loading a large cluster, whose heap must not
// grow fivefold.
const maxRelaxed = 2 * time.Second

// RelaxGC makes garbage collections less frequent until restore is called, and for at most maxRelaxed. It is meant for
// startup, when most allocations stay live and collections free little.
func RelaxGC() (restore func()) {
	previous := debug.SetGCPercent(startupGCPercent)
	restore = sync.OnceFunc(func() { debug.SetGCPercent(previous) })
	time.AfterFunc(maxRelaxed, restore)
	return restore
}
