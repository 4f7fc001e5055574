package execute

import (
	"context"
	"sync"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
)

// rereadTimeout is how long a container's start waits for the API server if an earlier response is available.
const rereadTimeout = 5 * time.Second

// lastRead keeps the API server's last response for the objects of one kind that pods have read, so that their containers
// can restart while it is unavailable. The zero value is ready for use.
type lastRead[T any] struct {
	mu      sync.Mutex
	objects map[types.NamespacedName]response[T]
}

type response[T any] struct {
	object T
	err    error // nil or NotFound
	pods   map[types.UID]bool
}

type getter[T any] func(ctx context.Context, namespace, name string) (T, error)

// reader returns a function that reads each object at most once, so that all variables of a container come from the same
// version. It is not safe for concurrent use.
func (l *lastRead[T]) reader(ctx context.Context, pod *v1.Pod, get getter[T]) func(namespace, name string) (T, error) {
	read := map[types.NamespacedName]response[T]{}
	unavailable := false // set after the first failed request, so that an outage costs one timeout for all objects
	return func(namespace, name string) (T, error) {
		key := types.NamespacedName{Namespace: namespace, Name: name}
		r, done := read[key]
		if !done {
			r, unavailable = l.get(ctx, pod.UID, key, get, unavailable)
			read[key] = r
		}
		return r.object, r.err
	}
}

// get reads an object. If the pod has read it before, and preferCache is set or the API server is unavailable, get
// returns the cached response.
func (l *lastRead[T]) get(ctx context.Context, pod types.UID, key types.NamespacedName, get getter[T], preferCache bool) (r response[T], cached bool) {
	l.mu.Lock()
	last := l.objects[key]
	known := last.pods[pod]
	l.mu.Unlock()
	if known && preferCache {
		return last, true
	}
	if known {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, rereadTimeout)
		defer cancel()
	}
	r.object, r.err = get(ctx, key.Namespace, key.Name)
	switch {
	case r.err == nil || apierrors.IsNotFound(r.err):
		l.store(pod, key, r.object, r.err)
	case known && !apierrors.IsForbidden(r.err):
		return last, true
	}
	return r, false
}

func (l *lastRead[T]) store(pod types.UID, key types.NamespacedName, object T, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.objects == nil {
		l.objects = map[types.NamespacedName]response[T]{}
	}
	pods := l.objects[key].pods
	if pods == nil {
		pods = map[types.UID]bool{}
	}
	pods[pod] = true
	l.objects[key] = response[T]{object, err, pods}
}

// forget drops the objects that only this pod has read.
func (l *lastRead[T]) forget(pod types.UID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for key, r := range l.objects {
		if delete(r.pods, pod); len(r.pods) == 0 {
			delete(l.objects, key)
		}
	}
}
