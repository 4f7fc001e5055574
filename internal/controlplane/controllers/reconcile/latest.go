package reconcile

import (
	"sync"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/resourceversion"
)

// LastWritten remembers the last written version of each object until the informer cache catches up. It keeps
// controllers that store counters in an object from incrementing a stale value.
type LastWritten[T metav1.Object] struct {
	mu      sync.Mutex
	written map[types.UID]T
}

// Store remembers an object as the API server returned it.
func (l *LastWritten[T]) Store(object T) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.written == nil {
		l.written = map[types.UID]T{}
	}
	l.written[object.GetUID()] = object
}

// Written stores object if err is nil, and returns err. It is meant to wrap a client call such as UpdateStatus.
func (l *LastWritten[T]) Written(object T, err error) error {
	if err == nil {
		l.Store(object)
	}
	return err
}

// Newest returns the cached object, or the last written version if that is newer.
func (l *LastWritten[T]) Newest(cached T) T {
	l.mu.Lock()
	defer l.mu.Unlock()
	written, have := l.written[cached.GetUID()]
	if !have {
		return cached
	}
	if older, err := resourceversion.CompareResourceVersion(cached.GetResourceVersion(), written.GetResourceVersion()); err != nil || older >= 0 {
		delete(l.written, cached.GetUID())
		return cached
	}
	return written
}

// Forget removes a deleted object.
func (l *LastWritten[T]) Forget(uid types.UID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.written, uid)
}
