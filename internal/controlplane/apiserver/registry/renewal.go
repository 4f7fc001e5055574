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

	changes atomic.Int64 // objects stored since the last call of look
	watches atomic.Int64 // number of open watches
}

// renewedCache is a storage whose watch cache is replaced after a burst of changes.
//
// The library's cache retains every object version from its busiest eventsHistoryWindow, and evicts them only as newer
// ones arrive: 300 MB remain after 1,800 pods were created and deleted. The replacement closes no watches. The old
// cache serves its watches until their clients close them, which informers do within ten minutes.
type renewedCache struct {
	create  func() (*watchCache, error)
	current atomic.Pointer[watchCache]
	peak    int64 // highest number of changes to current between two calls of look

	mu      sync.Mutex  // held while a cache is retired, or is chosen for a watch
	retired *watchCache // nil if there is none
	// Until resumableUntil, retired also serves new watches that start before revision currentFrom.
	currentFrom    uint64
	resumableUntil time.Time
}

const (
	// A burst is at least minBurst changes between two calls of look. It is over when the rate has dropped by
	// calmFactor.
	minBurst, calmFactor = 1000, 16
	// resumePeriod is the time in which a watch gets a bookmark that the new cache can resume from: etcd reports its
	// progress once a minute, and the cache passes it on once a minute. It is also longer than any other request lasts.
	resumePeriod = 3 * time.Minute
	// renewalTimeout bounds the wait for the content of a new cache.
	renewalTimeout = time.Minute
)

// start runs cache renewal in the background until destroy is called, which also destroys the caches.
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
	// During renewal all objects are in memory twice, so it pays off only if the history is much larger than the live
	// set.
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
		from, err = next.GetCurrentResourceVersion(ctx) // at least the revision of its initial list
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

// countedWatch references its cache only through stop, which drops the reference once it has run, because an informer
// retains its first watch forever.
type countedWatch struct {
	events <-chan watch.Event
	stop   func()
}

func (w countedWatch) ResultChan() <-chan watch.Event { return w.events }
func (w countedWatch) Stop()                          { w.stop() }
