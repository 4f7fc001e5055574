package reconcile

import (
	"sync"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/resourceversion"
)

// RecentWrites overlays a controller's latest writes on its informer cache, so that watch lag does not cause objects to
// be missed or counted twice. A created object is included until the cache reaches its resource version. A deleted
// object is reported as terminating until the cache reflects the deletion.
type RecentWrites[T metav1.Object] struct {
	cacheVersion func() string
	terminating  func(T) T // returns a copy with a deletion timestamp

	mu     sync.Mutex
	owners map[types.UID]*writes[T]
}

type writes[T metav1.Object] struct {
	created map[types.UID]T
	deleted map[types.UID]bool
}

// NewRecentWrites returns an empty overlay. The first callback returns the cache's resource version, and the second
// returns a copy of an object with a deletion timestamp.
func NewRecentWrites[T metav1.Object](cacheVersion func() string, terminating func(T) T) *RecentWrites[T] {
	return &RecentWrites[T]{cacheVersion: cacheVersion, terminating: terminating, owners: map[types.UID]*writes[T]{}}
}

// Created records an object as the API server returned it.
func (r *RecentWrites[T]) Created(owner types.UID, object T) {
	r.record(owner, func(w *writes[T]) { w.created[object.GetUID()] = object })
}

// Deleted records an object whose deletion the API server has accepted.
func (r *RecentWrites[T]) Deleted(owner, object types.UID) {
	r.record(owner, func(w *writes[T]) { w.deleted[object] = true })
}

func (r *RecentWrites[T]) record(owner types.UID, change func(*writes[T])) {
	r.mu.Lock()
	defer r.mu.Unlock()
	w := r.owners[owner]
	if w == nil {
		w = &writes[T]{created: map[types.UID]T{}, deleted: map[types.UID]bool{}}
		r.owners[owner] = w
	}
	change(w)
}

// List reads an owner's cached objects through the list callback, and overlays the owner's recent writes.
func (r *RecentWrites[T]) List(owner types.UID, list func() ([]T, error)) ([]T, error) {
	at := r.cacheVersion() // read before listing, so that the list is at least as new as this version
	objects, err := list()
	if err != nil {
		return nil, err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	w := r.owners[owner]
	if w == nil {
		return objects, nil
	}
	objects = r.overlay(w, at, objects)
	if len(w.created) == 0 && len(w.deleted) == 0 {
		delete(r.owners, owner)
	}
	return objects, nil
}

func (r *RecentWrites[T]) overlay(w *writes[T], at string, cached []T) []T {
	objects := make([]T, 0, len(cached)+len(w.created))
	listed := make(map[types.UID]bool, len(cached))
	for _, o := range cached {
		listed[o.GetUID()] = true
		delete(w.created, o.GetUID())
		if w.deleted[o.GetUID()] {
			if o.GetDeletionTimestamp() != nil {
				delete(w.deleted, o.GetUID())
			} else {
				o = r.terminating(o)
			}
		}
		objects = append(objects, o)
	}
	for uid, o := range w.created {
		if older, err := resourceversion.CompareResourceVersion(at, o.GetResourceVersion()); err != nil || older >= 0 {
			// Forget the object: the cache is recent enough to contain it but does not, so it must have been deleted.
			delete(w.created, uid)
			continue
		}
		if w.deleted[uid] {
			o = r.terminating(o)
		}
		objects = append(objects, o)
	}
	for uid := range w.deleted {
		if _, made := w.created[uid]; !made && !listed[uid] {
			delete(w.deleted, uid)
		}
	}
	return objects
}

// Forget discards the recorded writes of a deleted owner.
func (r *RecentWrites[T]) Forget(owner types.UID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.owners, owner)
}
