package registry

import (
	"time"

	"k8s.io/utils/clock"
)

// alignedClock is the clock of the watch caches. Each cache wakes once a second, to see whether a watch is due to get a
// bookmark. With this clock all of them do so at the same moments, so an idle process wakes once a second and not once
// for each kind.
type alignedClock struct{ clock.RealClock }

// step is the time between two of these moments.
const step = time.Second

// progressPeriod replaces the only shorter timer of a cache: the 100 ms between two requests for etcd's progress. A list
// waits for one if anything else was written since the last, so a client that writes and lists in turns waits each time.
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

// align returns the time from now, which is counted from the epoch, to the last common moment within d. Shorter timers
// end after progressPeriod.
func align(now, d time.Duration) time.Duration {
	if d < step {
		return min(d, progressPeriod)
	}
	return (now + d).Truncate(step) - now
}
