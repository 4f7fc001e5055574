package memory

import (
	"math"
	"runtime/debug"
	"runtime/metrics"
)

// shortShare is the part of the memory limit, in percent, that live data may take up. Beyond it
// the garbage collector runs all the time.
const shortShare = 75

// Short reports whether live data takes up most of the limit that SetLimit has set.
func Short() bool { return Exceeds(shortShare) }

// Exceeds reports whether live data take up more than a percentage of the limit that SetLimit has set.
func Exceeds(percent uint64) bool {
	limit := debug.SetMemoryLimit(-1)
	if limit == math.MaxInt64 {
		return false
	}
	s := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/memory/classes/heap/stacks:bytes"}}
	metrics.Read(s)
	return s[0].Value.Uint64()+s[1].Value.Uint64() > uint64(limit)/100*percent
}
