// Package gcpause disables garbage collection during package initialization. Initialization allocates 10 MB of
// long-lived data, so those collections free nothing, and skipping them cuts startup time by a tenth. It also prepares the
// heap for that data. Go initializes packages in import path order where dependencies allow, so this package, which
// imports only syscall and the runtime, runs before the large ones.
package gcpause

import _ "unsafe" // for go:linkname

// setGCPercent is debug.SetGCPercent, accessed without importing runtime/debug. The import would move this package
// later in the initialization order. By then, other packages have allocated over 2 MB, which can trigger a collection.
//
//go:linkname setGCPercent runtime/debug.setGCPercent
func setGCPercent(int32) int32

var percent = setGCPercent(-1)

// End reenables garbage collection. It must be the first call in main.
func End() { setGCPercent(percent) }
