package datatest

import (
	"runtime"
	"testing"
)

// Main runs tests that make many small backups or moves. The buffers of each exceed the rest of the heap, so collecting them
// would take up to a third of the CPU time. A ballast, unlike GOGC, adds a fixed amount, and also holds during memory.Conserve.
func Main(m *testing.M) {
	ballast := make([]byte, 128<<20) // it is never touched, and so takes no memory
	m.Run()
	runtime.KeepAlive(ballast)
}
