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

// watchCache is a k8s.io/apiserver watch cache together with its underlying storage.
type watchCache struct {
	storage.Interface
	cacher  *cacher.Cacher
	destroy func()

	changes atomic.Int64 // objects stored since the last renewal check
	watches atomic.Int64 // number of open watches
}

// renewedCache is a storage whose watch cache is replaced after a burst of changes.
//
// The k8s.io/apiserver cache grows to hold every object version from its busiest eventsHistoryWindow, and evicts
// versions only as newer ones arrive: 300 MB remain after 1,800 pods were created and deleted. Replacing the cache does
// not close any watches. The old cache keeps serving existing watches until their clients close them, which informers
// do within ten minutes.
type renewedCache struct {
	create  func() (*watchCache, error)
	current atomic.Pointer[watchCache]
	peak    int64 // most changes that the current cache saw in one eventsHistoryWindow

	mu      sync.Mutex  // held while retiring a cache or choosing the cache for a watch
	retired *watchCache // the previous cache, or nil
	// Until resumableUntil, the retired cache also serves new watches that start before revision currentFrom.
	currentFrom    uint64
	resumableUntil time.Time
}

const (
	// A burst is at least minBurst changes within one eventsHistoryWindow. The burst is over once the rate drops to
	// 1/calmFactor of its peak.
	minBurst, calmFactor = 1000, 16
	// resumePeriod is how long a retired cache accepts new watches. Within this time every watch gets a bookmark that
	// the new cache can resume from, because etcd reports progress once a minute and the cache sends bookmarks once a
	// minute. The period also outlasts any non-watch request.
	resumePeriod = 3 * time.Minute
	// renewalTimeout bounds the wait for a new cache to initialize.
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
					slog.Warn("Failed to replace a watch cache to free its event history", "err", err)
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

// look runs one renewal check. It destroys the retired cache if that cache is unused, and replaces the current cache if
// doing so frees memory.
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
		from, err = next.GetCurrentResourceVersion(ctx) // no older than the new cache's initial list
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

// takeUnused removes and returns the retired cache if it has no watches and no longer accepts new ones.
func (r *renewedCache) takeUnused(now time.Time) (unused *watchCache) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.retired != nil && now.After(r.resumableUntil) && r.retired.watches.Load() == 0 {
		unused, r.retired = r.retired, nil
	}
	return unused
}

// Watch starts a buffered watch, which stays open during bursts of events.
func (r *renewedCache) Watch(ctx context.Context, key string, o storage.ListOptions) (watch.Interface, error) {
	return newBufferedWatch(ctx, func(ctx context.Context, o storage.ListOptions) (watch.Interface, error) { return r.watch(ctx, key, o) }, o)
}

// watch starts a watch on the current cache, or on the retired cache if the requested resource version predates the
// current cache.
func (r *renewedCache) watch(ctx context.Context, key string, o storage.ListOptions) (watch.Interface, error) {
	from, _ := r.Versioner().ParseResourceVersion(o.ResourceVersion) // c.Watch reports an invalid resource version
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

// countedWatch is a watch that is counted in watchCache.watches. Only its stop function references the cache, and
// calling that function drops the reference. This matters because an informer retains its first watch forever.
type countedWatch struct {
	events <-chan watch.Event
	stop   func()
}

func (w countedWatch) ResultChan() <-chan watch.Event { return w.events }
func (w countedWatch) Stop()                          { w.stop() }
