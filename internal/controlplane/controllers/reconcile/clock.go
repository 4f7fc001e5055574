package reconcile

import (
	"time"

	"k8s.io/utils/clock"
)

// minTick is the minimum period of a work queue's tickers. It affects only the unfinished-work metrics, which client-go
// otherwise updates twice a second per queue, even when the process is idle.
const minTick = 10 * time.Second

// queueClock is the real clock with ticker periods of at least minTick. Requeue delays are not affected.
type queueClock struct{ clock.RealClock }

func (c queueClock) NewTicker(d time.Duration) clock.Ticker {
	return c.RealClock.NewTicker(max(d, minTick))
}
