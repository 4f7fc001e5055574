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

// idleCollector returns memory to the OS once the keeper is idle. Starting a container leaves a few hundred KB of
// garbage (a spec, a seccomp profile), which Go does not collect in an idle process.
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

// activity postpones the next collection.
func (c *idleCollector) activity() { c.timer.Reset(idleAfter) }

// collect frees memory. The first call also releases the pages of the binary that only startup needed.
func (c *idleCollector) collect() {
	err := memory.ReleaseHeap()
	c.first.Do(func() { err = errors.Join(err, memory.ReleaseBinary()) })
	if err != nil {
		c.log.Warn("Failed to release memory", "err", err)
	}
}
