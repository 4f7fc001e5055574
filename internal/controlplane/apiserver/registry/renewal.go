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

	changes atomic.Int64 // objects stored since the last check of whether to replace this cache
	watches atomic.Int64 // number of open watches
}

// renewedCache is a storage that replaces its watch cache after a burst of changes, to free the cache's event history.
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
	// Until the time resumableUntil, the previous cache still serves new watches that start before revision
	// currentFrom, because the current cache may lack those events.
	currentFrom    uint64
	resumableUntil time.Time
}

const (
	// A burst is at least minBurst changes within one eventsHistoryWindow. The burst is over once the rate drops to
	// 1/calmFactor of its peak.
	minBurst, calmFactor = 1000, 16
	// resumePeriod is how long a replaced watch cache still accepts new watches. It is long enough for every client to
	// get a bookmark from which it can resume on the new cache: etcd progress reports and bookmarks each come once a
	// minute. It is also longer than any non-watch request.
	resumePeriod = 3 * time.Minute
	// renewalTimeout bounds the wait for a new cache to initialize.
	renewalTimeout = time.Minute
)

// start periodically checks, in the background, whether to replace the watch cache. The returned function stops the
// checks and destroys the caches.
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

// look destroys the previous watch cache if it is no longer used, and replaces the current cache if doing so frees
// memory.
func (r *renewedCache) look(ctx context.Context, now time.Time) error {
	if unused := r.takeUnused(now); unused != nil {
		unused.destroy()
	}
	changes := r.current.Load().changes.Swap(0)
	r.peak = max(r.peak, changes)
	if r.peak < minBurst || changes*calmFactor > r.peak || r.retired != nil || memory.Short() {
		return nil
	}
	// While both caches exist, all objects are in memory twice. Replace the cache only if its event history is much
	// larger than the number of current objects.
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
		// This revision is no older than the new cache's initial list, so the new cache can serve watches that start
		// from it.
		from, err = next.GetCurrentResourceVersion(ctx)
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

// takeUnused removes and returns the previous watch cache if it has no watches and no longer accepts new ones.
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

// watch starts a watch on the current cache, or on the previous cache if the requested resource version predates the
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

// countedWatch is a watch that is counted among its cache's open watches. Once stopped, it holds no reference to the
// cache. Informers retain their first watch forever, so such a reference would keep a replaced cache from being garbage
// collected.
type countedWatch struct {
	events <-chan watch.Event
	stop   func()
}

func (w countedWatch) ResultChan() <-chan watch.Event { return w.events }
func (w countedWatch) Stop()                          { w.stop() }
