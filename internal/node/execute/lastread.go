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
	return func(namespace, name string) (T, error) {
		key := types.NamespacedName{Namespace: namespace, Name: name}
		r, done := read[key]
		if !done {
			r.object, r.err = l.get(ctx, pod.UID, key, get)
			read[key] = r
		}
		return r.object, r.err
	}
}

// get reads an object. If the API server is unavailable and the pod has read the object before, it returns the last response.
func (l *lastRead[T]) get(ctx context.Context, pod types.UID, key types.NamespacedName, get getter[T]) (T, error) {
	l.mu.Lock()
	last := l.objects[key]
	known := last.pods[pod]
	l.mu.Unlock()
	if known {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, rereadTimeout)
		defer cancel()
	}
	object, err := get(ctx, key.Namespace, key.Name)
	switch {
	case err == nil || apierrors.IsNotFound(err):
		l.store(pod, key, object, err)
	case known && !apierrors.IsForbidden(err):
		return last.object, last.err
	}
	return object, err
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
