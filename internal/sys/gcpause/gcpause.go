// Package gcpause disables garbage collection during package initialization. Initialization allocates 10 MB of
// long-lived data, so those collections free nothing, and skipping them cuts startup time by a tenth. Go initializes
// packages in import path order where dependencies allow, so this package, which depends only on runtime/debug, runs
// before the large ones.
package gcpause

import "runtime/debug"

var percent = debug.SetGCPercent(-1)

// End reenables garbage collection. It must be the first call in main.
func End() { debug.SetGCPercent(percent) }
