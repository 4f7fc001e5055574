package reconcile

import (
	"time"

	"k8s.io/utils/clock"
)

// minTick is the shortest period of a work queue's tickers. Its only faster one is for the metrics of keys that are
// being worked on, which the library updates twice a second for each queue, also while the process is idle.
const minTick = 10 * time.Second

// queueClock is the real clock, with slower tickers. Delays of keys are exact.
type queueClock struct{ clock.RealClock }

func (c queueClock) NewTicker(d time.Duration) clock.Ticker {
	return c.RealClock.NewTicker(max(d, minTick))
}
