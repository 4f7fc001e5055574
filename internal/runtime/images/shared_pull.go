package images

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
)

// sharedPulls lets concurrent requests for the same image share one pull. A pull is cancelled once all of its requests
// are cancelled.
type sharedPulls struct {
	mu      sync.Mutex
	running map[string]*sharedPull
	tasks   *sync.WaitGroup // the store's WaitGroup, so that Close waits for pulls
}

type sharedPull struct {
	cancel   context.CancelFunc
	done     chan struct{}
	image    Image
	err      error
	waiters  int // guarded by sharedPulls.mu
	progress broadcast
}

// do waits for the running pull with that key, or starts one by calling run with the base context.
func (s *sharedPulls) do(ctx, base context.Context, key string, report func(Progress), run func(context.Context, func(Progress)) (Image, error)) (Image, error) {
	s.mu.Lock()
	pull, ok := s.running[key]
	if !ok {
		pull = s.start(base, key, run)
	}
	pull.waiters++
	s.mu.Unlock()

	stop := pull.progress.subscribe(report)
	defer stop()
	select {
	case <-pull.done:
		return pull.image, pull.err
	case <-ctx.Done():
		s.cancelWait(key, pull)
		return Image{}, ctx.Err()
	}
}

// progress returns the progress of the most advanced pull whose key has the prefix.
func (s *sharedPulls) progress(prefix string) (best Progress, found bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for key, pull := range s.running {
		if p := pull.progress.last.Load(); p != nil && strings.HasPrefix(key, prefix) && p.Downloaded >= best.Downloaded {
			best, found = *p, true
		}
	}
	return best, found
}

// start runs a new pull in the background and registers it under key. The caller holds s.mu.
func (s *sharedPulls) start(base context.Context, key string, run func(context.Context, func(Progress)) (Image, error)) *sharedPull {
	ctx, cancel := context.WithCancel(base)
	pull := &sharedPull{cancel: cancel, done: make(chan struct{})}
	if s.running == nil {
		s.running = map[string]*sharedPull{}
	}
	s.running[key] = pull
	s.tasks.Go(func() {
		defer cancel()
		pull.image, pull.err = run(ctx, pull.progress.send)
		s.mu.Lock()
		if s.running[key] == pull {
			delete(s.running, key)
		}
		s.mu.Unlock()
		close(pull.done)
	})
	return pull
}

func (s *sharedPulls) cancelWait(key string, pull *sharedPull) {
	s.mu.Lock()
	defer s.mu.Unlock()
	pull.waiters--
	if pull.waiters == 0 {
		// A later request must start a new pull, not join the cancelled one.
		if s.running[key] == pull {
			delete(s.running, key)
		}
		pull.cancel()
	}
}

// broadcast passes every value to all subscribers, one value at a time. A new subscriber gets the last value
// immediately.
type broadcast struct {
	mu   sync.Mutex
	subs map[int]func(Progress)
	next int
	last atomic.Pointer[Progress] // latest value; atomic, so that a slow subscriber does not block readers
}

func (b *broadcast) send(p Progress) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.last.Store(&p)
	for _, sub := range b.subs {
		sub(p)
	}
}

func (b *broadcast) subscribe(fn func(Progress)) (stop func()) {
	if fn == nil {
		return func() {}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.subs == nil {
		b.subs = map[int]func(Progress){}
	}
	id := b.next
	b.next++
	b.subs[id] = fn
	if last := b.last.Load(); last != nil {
		fn(*last)
	}
	return func() {
		b.mu.Lock()
		defer b.mu.Unlock()
		delete(b.subs, id)
	}
}
