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
	// maxHold is the time after which a slot is released automatically. A process start that takes longer is not using
	// the CPU but waiting, for example for a mount from an unreachable server, so it should not delay other starts.
	maxHold time.Duration
}

func newStartLimiter() *startLimiter {
	// Use one more slot than there are CPUs, to keep the CPUs busy while a starting process briefly blocks.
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
