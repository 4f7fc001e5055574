package memory

import (
	"math"
	"runtime/debug"
	"runtime/metrics"
)

// shortShare is the low-memory threshold, as a percentage of the Go memory limit. If the live heap exceeds it, the
// garbage collector runs almost continuously.
const shortShare = 75

// Short reports whether the process is low on memory: live data exceeds shortShare percent of the Go memory limit.
func Short() bool { return Exceeds(shortShare) }

// Exceeds reports whether live data exceeds the given percentage of the Go memory limit (see SetLimit).
func Exceeds(percent uint64) bool {
	limit := debug.SetMemoryLimit(-1)
	if limit == math.MaxInt64 {
		return false
	}
	s := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/memory/classes/heap/stacks:bytes"}}
	metrics.Read(s)
	return s[0].Value.Uint64()+s[1].Value.Uint64() > uint64(limit)/100*percent
}
