package server

import (
	"runtime"
	"sync"
	"time"
)

// startLimiter limits concurrent process starts in containers. A start is CPU-bound, so running more of them than there
// are CPUs slows each one down. Probes, which also start processes, would then time out.
type startLimiter struct {
	slots chan struct{}
	// maxHold is how long a slot may be held. A slower start is blocked rather than CPU-bound, for example on a mount
	// from an unreachable server, and must not hold up other starts.
	maxHold time.Duration
}

func newStartLimiter() *startLimiter {
	// Allow one more than the number of CPUs, because every start also blocks occasionally.
	return &startLimiter{slots: make(chan struct{}, runtime.GOMAXPROCS(0)+1), maxHold: 2 * time.Second}
}

// acquire waits for a slot and returns the function that releases it.
func (l *startLimiter) acquire() (release func()) {
	l.slots <- struct{}{}
	free := sync.OnceFunc(func() { <-l.slots })
	expired := time.AfterFunc(l.maxHold, free)
	return func() {
		expired.Stop()
		free()
	}
}
