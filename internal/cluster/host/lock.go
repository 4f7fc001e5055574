package host

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/sys/filelock"
)

// lockTimeout is how long Lock waits for another process to release the lock.
const lockTimeout = 30 * time.Second

var errLocked = errors.New("another proa has this data folder open")

// Lock takes the cluster's lock, so that only one process works on its data. The kernel releases
// the lock when the process exits.
func Lock(ctx context.Context, l layout.Layout) (unlock func(), err error) {
	f, err := os.OpenFile(l.Lock(), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, fmt.Errorf("lock: %w", err)
	}
	ctx, cancel := context.WithTimeout(ctx, lockTimeout)
	defer cancel()
	if err := filelock.Wait(ctx, f); err != nil {
		f.Close()
		if errors.Is(err, filelock.ErrLocked) {
			err = errLocked
		}
		return nil, fmt.Errorf("lock %s: %w", l.Lock(), err)
	}
	return func() { f.Close() }, nil
}
