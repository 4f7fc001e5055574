package reconcile

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestQueueClock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		ticker := queueClock{}.NewTicker(500 * time.Millisecond)
		defer ticker.Stop()
		<-ticker.C()
		if waited := time.Since(began); waited != minTick {
			t.Errorf("a ticker of the queue's metrics ticks after %s, want %s", waited, minTick)
		}
		began = time.Now()
		<-queueClock{}.NewTimer(20 * time.Millisecond).C()
		if waited := time.Since(began); waited != 20*time.Millisecond {
			t.Errorf("a key waits %s, want 20ms", waited)
		}
	})
}
