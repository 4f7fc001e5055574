package app

import (
	"context"
	"time"

	"github.com/proa-project/proa/internal/sys/memory"
)

// settleTime is how long the components still work after the node is Ready: caches fill
// and the first garbage is made.
const settleTime = 3 * time.Second

// reclaimMemory returns unused memory to the kernel, at once after the start and then
// whenever the process is idle, until ctx ends.
func reclaimMemory(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return nil
	case <-time.After(settleTime):
		return memory.Run(ctx, memory.DefaultPolicy())
	}
}
