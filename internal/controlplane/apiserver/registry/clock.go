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

// progressPeriod is the interval between the watch cache's etcd progress requests. It shortens the default of 100 ms,
// the cache's only sub-second timer, because every list that follows a write has to wait for the next progress
// notification.
const progressPeriod = 20 * time.Millisecond

// epoch is the reference time for alignment. It has a monotonic clock reading, so wall clock changes have no effect.
var epoch = time.Now()

func (c alignedClock) NewTimer(d time.Duration) clock.Timer {
	return alignedTimer{c.RealClock.NewTimer(align(time.Since(epoch), d))}
}

type alignedTimer struct{ clock.Timer }

func (t alignedTimer) Reset(d time.Duration) bool {
	return t.Timer.Reset(align(time.Since(epoch), d))
}

// align shortens the timer duration d so that the timer fires on a multiple of step. The now argument is the time since
// epoch. Durations shorter than step are capped at progressPeriod instead.
func align(now, d time.Duration) time.Duration {
	if d < step {
		return min(d, progressPeriod)
	}
	return (now + d).Truncate(step) - now
}
