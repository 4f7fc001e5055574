package registry

import (
	"time"

	"k8s.io/utils/clock"
)

// alignedClock is the clock of the watch caches. Each cache wakes once per second to check for due bookmarks. This
// clock aligns those timers, so an idle process wakes once per second in total instead of once per kind.
type alignedClock struct{ clock.RealClock }

// step is the granularity of the watch caches' timers. They fire together, on multiples of step.
const step = time.Second

// progressPeriod is how often a watch cache requests a progress notification from etcd. A list that follows a write
// blocks until the next notification, so this is shorter than the default of 100 ms.
const progressPeriod = 20 * time.Millisecond

// epoch is the origin from which aligned timer deadlines are computed. It has a monotonic clock reading, so wall clock
// changes do not affect the timers.
var epoch = time.Now()

func (c alignedClock) NewTimer(d time.Duration) clock.Timer {
	return alignedTimer{c.RealClock.NewTimer(align(time.Since(epoch), d))}
}

type alignedTimer struct{ clock.Timer }

func (t alignedTimer) Reset(d time.Duration) bool {
	return t.Timer.Reset(align(time.Since(epoch), d))
}

// align shortens the timer duration d so that the timer fires on a whole second, counted from epoch. The first argument
// is the time elapsed since epoch. The watch cache's only sub-second timer is for etcd progress requests, so a shorter
// d is capped at progressPeriod instead.
func align(now, d time.Duration) time.Duration {
	if d < step {
		return min(d, progressPeriod)
	}
	return (now + d).Truncate(step) - now
}
