// Package dependency records which API objects an action has read, so that a failed action can be retried as soon as
// one of them changes. It watches single objects, because a node may not list Secrets or ConfigMaps.
package dependency

import (
	"context"
	"slices"
	"sync"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/watch"
)

// Client is the part of a typed client that Get needs.
type Client[T metav1.Object] interface {
	Get(ctx context.Context, name string, opts metav1.GetOptions) (T, error)
	Watch(ctx context.Context, opts metav1.ListOptions) (watch.Interface, error)
}

// Set holds the reads of one action. It is safe for concurrent use.
type Set struct {
	mu    sync.Mutex
	reads []read
}

type read struct {
	name    string
	found   bool
	version string
	watch   func(context.Context, metav1.ListOptions) (watch.Interface, error)
}

type setKey struct{}

// Track returns a context whose calls of Get are recorded in the returned Set.
func Track(ctx context.Context) (context.Context, *Set) {
	s := &Set{}
	return context.WithValue(ctx, setKey{}, s), s
}

// Get reads an object, and records its version or its absence if ctx is tracked.
func Get[T metav1.Object](ctx context.Context, client Client[T], name string) (T, error) {
	return GetWatchingAs(ctx, client, client, name)
}

// GetWatchingAs is like Get, for objects that only a second client may watch.
func GetWatchingAs[T metav1.Object](ctx context.Context, client, watcher Client[T], name string) (T, error) {
	object, err := client.Get(ctx, name, metav1.GetOptions{})
	if s, tracked := ctx.Value(setKey{}).(*Set); tracked && (err == nil || apierrors.IsNotFound(err)) {
		r := read{name: name, found: err == nil, watch: watcher.Watch}
		if r.found {
			r.version = object.GetResourceVersion()
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		s.reads = append(s.reads, r)
	}
	return object, err
}

// AwaitChange blocks until an object was created or updated since it was read, and returns true. It returns false once
// ctx is canceled or no watch is left; the caller's backoff covers that case.
func (s *Set) AwaitChange(ctx context.Context) bool {
	s.mu.Lock()
	reads := slices.Clone(s.reads)
	s.mu.Unlock()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	changed := make([]bool, len(reads))
	var watches sync.WaitGroup
	for i, r := range reads {
		watches.Go(func() {
			if changed[i] = r.awaitChange(ctx); changed[i] {
				cancel()
			}
		})
	}
	watches.Wait()
	return slices.Contains(changed, true)
}

// awaitChange misses no change, because a watch without a resource version starts with the object's current state.
func (r read) awaitChange(ctx context.Context) bool {
	w, err := r.watch(ctx, metav1.ListOptions{FieldSelector: fields.OneTermEqualSelector(metav1.ObjectNameField, r.name).String()})
	if err != nil {
		return false
	}
	defer w.Stop()
	for {
		select {
		case <-ctx.Done():
			return false
		case e, open := <-w.ResultChan():
			if !open || r.changedBy(e) {
				return open
			}
		}
	}
}

func (r read) changedBy(e watch.Event) bool {
	object, ok := e.Object.(metav1.Object)
	return ok && (e.Type == watch.Added || e.Type == watch.Modified) && (!r.found || object.GetResourceVersion() != r.version)
}
