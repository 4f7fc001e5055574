package server

import (
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/proa-project/proa/internal/sys/memory"
)

// idleAfter is how long after the last activity the keeper returns memory to the OS.
const idleAfter = 3 * time.Second

// idleCollector runs the garbage collector and returns memory to the OS when this process becomes idle. Each container
// start leaves a few hundred KB of garbage, such as the spec and seccomp profile, which an idle Go process would keep.
type idleCollector struct {
	log   *slog.Logger
	timer *time.Timer
	first sync.Once
}

func newIdleCollector(log *slog.Logger) *idleCollector {
	c := &idleCollector{log: log}
	c.timer = time.AfterFunc(idleAfter, c.collect)
	return c
}

// activity restarts the idle timer, which postpones the next garbage collection.
func (c *idleCollector) activity() { c.timer.Reset(idleAfter) }

// collect frees memory. The first call also releases the pages of the binary that only startup needed.
func (c *idleCollector) collect() {
	err := memory.ReleaseHeap()
	c.first.Do(func() { err = errors.Join(err, memory.ReleaseBinary()) })
	if err != nil {
		c.log.Warn("Failed to release memory", "err", err)
	}
}
