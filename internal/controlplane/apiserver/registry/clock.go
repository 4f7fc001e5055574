package registry

import (
	"time"

	"k8s.io/utils/clock"
)

// alignedClock is the clock of the watch caches. Each cache wakes once per second to check for due bookmarks. This
// clock aligns those timers, so an idle process wakes once per second in total instead of once per kind.
type alignedClock struct{ clock.RealClock }

// step is the interval that timers are aligned to.
const step = time.Second

// progressPeriod replaces a cache's only sub-second timer, the 100 ms between etcd progress requests. A list waits for
// one if anything was written since the last, so a client that alternates writes and lists waits every time.
const progressPeriod = 20 * time.Millisecond

// epoch has a monotonic reading, so changes of the wall clock have no effect.
var epoch = time.Now()

func (c alignedClock) NewTimer(d time.Duration) clock.Timer {
	return alignedTimer{c.RealClock.NewTimer(align(time.Since(epoch), d))}
}

type alignedTimer struct{ clock.Timer }

func (t alignedTimer) Reset(d time.Duration) bool {
	return t.Timer.Reset(align(time.Since(epoch), d))
}

// align returns the duration from now, measured since epoch, to the last multiple of step within d. Timers shorter than
// step are capped at progressPeriod.
func align(now, d time.Duration) time.Duration {
	if d < step {
		return min(d, progressPeriod)
	}
	return (now + d).Truncate(step) - now
}
