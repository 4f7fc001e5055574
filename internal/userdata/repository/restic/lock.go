package restic

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"syscall"
	"time"

	"github.com/proa-project/proa/internal/sys/pace"
)

// ErrLocked means that another process is using the repository.
var ErrLocked = errors.New("the repository is locked")

// These are restic's times. A lock is stale if it is that far from now in either direction, because clocks differ.
const refreshLock, staleLock = 5 * time.Minute, 30 * time.Minute

// unlockTimeout is how long the removal of a lock may delay an exit.
const unlockTimeout = 3 * time.Second

type lock struct {
	Time      time.Time `json:"time"`
	Exclusive bool      `json:"exclusive"`
	Hostname  string    `json:"hostname"`
	Username  string    `json:"username"`
	PID       int       `json:"pid"`
}

// Purpose is what a lock is for.
type Purpose int

// The purposes of locks. Only one process may back up or prune at a time, so that it removes the locks of earlier ones.
const (
	// Restoring keeps prunes away. It waits for no other lock, which may be that of a lost server.
	Restoring Purpose = iota
	BackingUp
	Pruning
)

const writerName, readerName = "proa-schedule", "proa-restore"

// Lock locks the repository until unlock is called. On a full storage, a prune only respects the locks of others.
func (r *Repository) Lock(ctx context.Context, purpose Purpose) (unlock func(), _ error) {
	own := lock{Time: time.Now(), Exclusive: purpose == Pruning, Username: writerName, PID: os.Getpid()}
	own.Hostname, _ = os.Hostname() // it is only a hint
	if purpose == Restoring {
		own.Username = readerName
	}
	id, err := r.saveJSON(ctx, locksDir, own)
	if makesRoom := purpose == Pruning && errors.Is(err, syscall.ENOSPC); err != nil && !makesRoom {
		return nil, err
	}

	held, release := context.WithCancel(ctx)
	var refresher sync.WaitGroup
	unlock = func() {
		release()
		refresher.Wait()
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), unlockTimeout)
		defer cancel()
		_ = r.files.Remove(ctx, nameOf(locksDir, id)) // it becomes stale
	}
	if purpose != Restoring {
		if err := r.checkLocks(ctx, id, own.Exclusive); err != nil {
			unlock()
			return nil, err
		}
	}

	refresher.Go(func() {
		for pace.Sleep(held, refreshLock) {
			own.Time = time.Now()
			if next, err := r.saveJSON(held, locksDir, own); err == nil {
				_ = r.files.Remove(held, nameOf(locksDir, id))
				id = next
			}
		}
	})
	return unlock, nil
}

// CheckLocks returns ErrLocked while restic rewrites the repository. Only the process that may back up may call it.
func (r *Repository) CheckLocks(ctx context.Context) error { return r.checkLocks(ctx, ID{}, false) }

func (r *Repository) checkLocks(ctx context.Context, own ID, exclusive bool) error {
	files, err := r.list(ctx, locksDir)
	if err != nil {
		return err
	}
	delete(files, own)

	for id := range files {
		var other lock
		switch err := r.loadJSON(ctx, locksDir, id, &other); {
		case err != nil && !isLost(err):
			return err
		case other.Username == writerName || time.Since(other.Time).Abs() > staleLock:
			_ = r.files.Remove(ctx, nameOf(locksDir, id)) // it is ignored, but restic would wait for it
		case exclusive || other.Exclusive:
			return fmt.Errorf("%w by %.40q on %.64q", ErrLocked, other.Username, other.Hostname)
		}
	}
	return nil
}
