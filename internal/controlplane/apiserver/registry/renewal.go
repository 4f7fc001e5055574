package registry

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/apiserver/pkg/storage"
	"k8s.io/apiserver/pkg/storage/cacher"

	"github.com/proa-project/proa/internal/sys/memory"
)

// watchCache is one of the library's watch caches, with the storage behind it.
type watchCache struct {
	storage.Interface
	cacher  *cacher.Cacher
	destroy func()

	changes atomic.Int64 // objects that it has stored since the last look
	watches atomic.Int64 // open ones
}

// renewedCache is a storage whose watch cache is replaced after a burst of changes.
//
// The library's cache has every version of every object of its busiest eventsHistoryWindow, and drops them only for as
// many newer ones: 300 MB stay after 1,800 pods have come and gone. No watch is ended for the replacement. The old cache
// serves its watches until their clients end them, which informers do within ten minutes.
type renewedCache struct {
	create  func() (*watchCache, error)
	current atomic.Pointer[watchCache]
	peak    int64 // most changes of current between two looks

	mu      sync.Mutex  // held while a cache is retired, or is chosen for a watch
	retired *watchCache // nil if there is none
	// Until resumableUntil, retired also takes new watches from before the revision currentFrom.
	currentFrom    uint64
	resumableUntil time.Time
}

const (
	// A burst has at least minBurst changes between two looks. It is over when they are fewer by the factor calmFactor.
	minBurst, calmFactor = 1000, 16
	// resumePeriod is the time in which a watch gets a bookmark that the new cache can resume from: etcd reports its
	// progress once a minute, and the cache passes it on once a minute. It is also longer than any other request lasts.
	resumePeriod = 3 * time.Minute
	// renewalTimeout bounds the wait for the content of a new cache.
	renewalTimeout = time.Minute
)

// start looks after the caches until destroy is called, which also destroys them.
func (r *renewedCache) start() (destroy func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		for ticks := time.Tick(eventsHistoryWindow); ; {
			select {
			case <-ctx.Done():
				return
			case now := <-ticks:
				if err := r.look(ctx, now); err != nil && ctx.Err() == nil {
					slog.Warn("A watch cache keeps its history for now", "err", err)
				}
			}
		}
	})
	return sync.OnceFunc(func() {
		cancel()
		running.Wait()
		r.current.Load().destroy()
		if r.retired != nil {
			r.retired.destroy()
		}
	})
}

// look destroys the retired cache if nobody needs it any more, and replaces the current one if that frees memory.
func (r *renewedCache) look(ctx context.Context, now time.Time) error {
	if unused := r.takeUnused(now); unused != nil {
		unused.destroy()
	}
	changes := r.current.Load().changes.Swap(0)
	r.peak = max(r.peak, changes)
	if r.peak < minBurst || changes*calmFactor > r.peak || r.retired != nil || memory.Short() {
		return nil
	}
	// For a while all objects are in memory twice, so the history must be much larger than they are.
	if stats, err := r.Stats(ctx); err != nil || r.peak < 4*stats.ObjectCount {
		return err
	}
	return r.renew(ctx, now)
}

func (r *renewedCache) renew(ctx context.Context, now time.Time) error {
	next, err := r.create()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, renewalTimeout)
	defer cancel()
	var from uint64
	if err = next.cacher.Wait(ctx); err == nil {
		from, err = next.GetCurrentResourceVersion(ctx) // not before the one that it has listed
	}
	if err != nil {
		next.destroy()
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.retired, r.currentFrom, r.resumableUntil, r.peak = r.current.Swap(next), from, now.Add(resumePeriod), 0
	return nil
}

// takeUnused removes and returns the retired cache if it has no watches and will get none.
func (r *renewedCache) takeUnused(now time.Time) (unused *watchCache) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.retired != nil && now.After(r.resumableUntil) && r.retired.watches.Load() == 0 {
		unused, r.retired = r.retired, nil
	}
	return unused
}

// Watch begins a watch that survives bursts of events.
func (r *renewedCache) Watch(ctx context.Context, key string, o storage.ListOptions) (watch.Interface, error) {
	return newBufferedWatch(ctx, func(ctx context.Context, o storage.ListOptions) (watch.Interface, error) { return r.watch(ctx, key, o) }, o)
}

// watch begins a watch in the cache that has the history for it.
func (r *renewedCache) watch(ctx context.Context, key string, o storage.ListOptions) (watch.Interface, error) {
	from, _ := r.Versioner().ParseResourceVersion(o.ResourceVersion) // the cache reports the error
	r.mu.Lock()
	c := r.current.Load()
	if r.retired != nil && 0 < from && from < r.currentFrom && time.Now().Before(r.resumableUntil) {
		c = r.retired
	}
	c.watches.Add(1)
	r.mu.Unlock()
	w, err := c.Watch(ctx, key, o)
	if err != nil {
		c.watches.Add(-1)
		return nil, err
	}
	return countedWatch{w.ResultChan(), sync.OnceFunc(func() {
		w.Stop()
		c.watches.Add(-1)
	})}, nil
}

// countedWatch refers to its cache only through stop, which lets go of it when it has run: an informer holds its first
// watch for ever.
type countedWatch struct {
	events <-chan watch.Event
	stop   func()
}

func (w countedWatch) ResultChan() <-chan watch.Event { return w.events }
func (w countedWatch) Stop()                          { w.stop() }
