package memory

import (
	"context"
	"time"
)

// settleTime is how long the components stay busy after the node is Ready, filling caches and producing garbage.
const settleTime = 3 * time.Second

// Reclaim returns unused memory to the kernel shortly after startup, and again whenever the process becomes idle. It
// runs until ctx is cancelled.
func Reclaim(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return nil
	case <-time.After(settleTime):
		return Run(ctx, DefaultPolicy())
	}
}
