package gcpause

import (
	"runtime"
	"syscall"
)

const (
	// warmBytes is what initialization and the command tree allocate. In small pages, it takes 3,300 page faults.
	warmBytes = 14 << 20
	// ballastBytes postpones the first collection after End until about as much has been allocated, so a short command
	// has none. The ballast is never touched, and that collection frees it.
	ballastBytes = 24 << 20
)

// init runs one collection while the heap is still empty. It leaves a free range with huge pages, which the next
// allocations fill, and it counts the ballast as live data.
func init() {
	ballast := make([]byte, ballastBytes)
	_ = syscall.Madvise(make([]byte, warmBytes), syscall.MADV_HUGEPAGE) // fails on kernels without huge pages
	runtime.GC()
	runtime.KeepAlive(ballast)
}
