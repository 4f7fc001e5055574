package images

import (
	"context"
	"sync"
)

// keyedLock is a set of locks, one for each key.
type keyedLock struct {
	mu   sync.Mutex
	keys map[string]*keyedEntry
}

type keyedEntry struct {
	token chan struct{}
	users int // holder and waiters, guarded by keyedLock.mu
}

func newKeyedLock() *keyedLock { return &keyedLock{keys: map[string]*keyedEntry{}} }

// Lock locks key, or returns ctx's error if ctx is done first.
func (k *keyedLock) Lock(ctx context.Context, key string) error {
	k.mu.Lock()
	e, ok := k.keys[key]
	if !ok {
		e = &keyedEntry{token: make(chan struct{}, 1)}
		k.keys[key] = e
	}
	e.users++
	k.mu.Unlock()
	select {
	case e.token <- struct{}{}:
		return nil
	case <-ctx.Done():
		k.drop(key, e)
		return ctx.Err()
	}
}

// Unlock unlocks key.
func (k *keyedLock) Unlock(key string) {
	k.mu.Lock()
	e := k.keys[key]
	k.mu.Unlock()
	<-e.token
	k.drop(key, e)
}

func (k *keyedLock) drop(key string, e *keyedEntry) {
	k.mu.Lock()
	defer k.mu.Unlock()
	e.users--
	if e.users == 0 {
		delete(k.keys, key)
	}
}
