package registry

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

type progressRecorder struct {
	clientv3.Watcher
	began time.Time

	mu   sync.Mutex
	sent []time.Duration
}

func (r *progressRecorder) RequestProgress(context.Context) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.sent = append(r.sent, time.Since(r.began))
	return nil
}

// The first request is not delayed, and one more follows all the others, whose caches may await a later revision.
func TestCachesThatWaitTogetherShareProgressRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		etcd := &progressRecorder{began: time.Now()}
		stream := streamWatcher{etcd, cachedStream, &progressLimiter{}}
		var caches sync.WaitGroup
		for range 70 {
			caches.Go(func() { _ = stream.RequestProgress(t.Context()) })
		}
		caches.Wait()
		if want := []time.Duration{0, progressGap}; !slices.Equal(etcd.sent, want) {
			t.Errorf("requests were sent after %v, want %v", etcd.sent, want)
		}
	})
}
