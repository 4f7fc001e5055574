// Package filelock takes exclusive advisory locks on files and directories, see flock(2).
//
// A lock belongs to the open file. It is released when the last descriptor of that file is closed,
// which includes copies that child processes have inherited.
package filelock

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// ErrLocked means that another open file holds the lock.
var ErrLocked = errors.New("locked by another process")

// pollInterval is the time between attempts in Wait, which polls because a blocking flock(2) cannot be canceled.
const pollInterval = 10 * time.Millisecond

// Lock blocks until it has locked f.
func Lock(f *os.File) error { return unix.Flock(int(f.Fd()), unix.LOCK_EX) }

// TryLock locks f or returns ErrLocked, without blocking.
func TryLock(f *os.File) error {
	err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB)
	if errors.Is(err, unix.EWOULDBLOCK) {
		return ErrLocked
	}
	return err
}

// Wait locks f, or returns ErrLocked once ctx is canceled. It always tries at least once.
func Wait(ctx context.Context, f *os.File) error {
	for {
		if err := TryLock(f); !errors.Is(err, ErrLocked) {
			return err
		}
		select {
		case <-ctx.Done():
			return ErrLocked
		case <-time.After(pollInterval):
		}
	}
}

// Dir blocks until it has locked an existing directory.
func Dir(path string) (unlock func(), err error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	if err := Lock(f); err != nil {
		f.Close()
		return nil, fmt.Errorf("lock %s: %w", path, err)
	}
	return func() { f.Close() }, nil
}
