package reconcile

import (
	"slices"
	"strings"
	"sync"
	"time"
)

// Change is a change of an object that may let failed work succeed.
type Change struct {
	Namespace string   // where the change has an effect; "" for everywhere
	Terms     []string // a failure that it may resolve mentions one of these
}

// Failure is the result of a key's last attempt.
type Failure struct {
	Namespace string // "" if the key has none
	Text      string
}

func (f Failure) resolvedBy(c Change) bool {
	return (c.Namespace == "" || f.Namespace == "" || c.Namespace == f.Namespace) && slices.ContainsFunc(c.Terms, f.mentions)
}

// mentions reports whether the text has the term, other than as part of a longer DNS label.
func (f Failure) mentions(term string) bool {
	inLabel := func(i int) bool {
		return i >= 0 && i < len(f.Text) && strings.IndexByte("abcdefghijklmnopqrstuvwxyz0123456789-", f.Text[i]) >= 0
	}
	for at := 0; term != ""; at++ {
		i := strings.Index(f.Text[at:], term)
		if i < 0 {
			break
		}
		if at += i; !inLabel(at-1) && !inLabel(at+len(term)) {
			return true
		}
	}
	return false
}

// followUps are the delays of further attempts if a woken key fails again. Admission and discovery have their own
// caches, which can lag by a second.
var followUps = []time.Duration{50 * time.Millisecond, 250 * time.Millisecond, time.Second}

// maxRecent is how many changes are kept for attempts that are in progress.
const maxRecent = 256

// Mark is a position in a hub's sequence of changes.
type Mark int

// Hub passes changes to waiters. The zero value is ready for concurrent use.
type Hub struct {
	mu      sync.Mutex
	waiters []*Waiter
	recent  []Change // ends at now
	now     Mark

	holds holds
}

// Publish wakes the keys whose failure the change may resolve.
func (h *Hub) Publish(c Change) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.recent = append(h.recent[max(0, len(h.recent)+1-maxRecent):], c)
	h.now++
	for _, w := range h.waiters {
		for key, b := range w.blocked {
			if b.resolvedBy(c) {
				w.wake(key, b.Failure)
			}
		}
	}
}

// Waiter holds the failed keys of one work queue.
type Waiter struct {
	hub     *Hub
	retry   func(key string, after time.Duration)
	blocked map[string]blocked // guarded by hub.mu
}

type blocked struct {
	Failure
	followUps []time.Duration
}

// NewWaiter returns a waiter that queues keys with retry, which must not call the hub.
func (h *Hub) NewWaiter(retry func(key string, after time.Duration)) *Waiter {
	h.mu.Lock()
	defer h.mu.Unlock()
	w := &Waiter{hub: h, retry: retry, blocked: map[string]blocked{}}
	h.waiters = append(h.waiters, w)
	return w
}

// Now returns the mark to pass to Wait for an attempt that is about to begin.
func (w *Waiter) Now() Mark {
	w.hub.mu.Lock()
	defer w.hub.mu.Unlock()
	return w.hub.now
}

// Wait records a key's failure. Changes since the attempt began count too, because it may not have seen them.
func (w *Waiter) Wait(key string, began Mark, f Failure) {
	h := w.hub
	h.mu.Lock()
	defer h.mu.Unlock()
	if missed := h.recent[max(0, len(h.recent)-int(h.now-began)):]; slices.ContainsFunc(missed, f.resolvedBy) {
		w.wake(key, f)
		return
	}
	left := w.blocked[key].followUps
	if len(left) > 0 {
		w.retry(key, left[0])
		left = left[1:]
	}
	w.blocked[key] = blocked{f, left}
}

// Forget records that a key has succeeded or is gone.
func (w *Waiter) Forget(key string) {
	w.hub.mu.Lock()
	defer w.hub.mu.Unlock()
	delete(w.blocked, key)
}

func (w *Waiter) wake(key string, f Failure) {
	w.blocked[key] = blocked{f, followUps}
	w.retry(key, 0)
}
