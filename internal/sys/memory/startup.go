package memory

import "runtime/debug"

// startupGCPercent is the value of GOGC during startup.
const startupGCPercent = 400

// RelaxGC makes garbage collections less frequent until restore is called. It is meant for startup, when most
// allocations stay live and collections free little. The limit that SetLimit sets still applies.
func RelaxGC() (restore func()) {
	previous := debug.SetGCPercent(startupGCPercent)
	return func() { debug.SetGCPercent(previous) }
}
