package contain

import "k8s.io/client-go/tools/cache"

// Informers call handlers, index functions and transforms below HandleCrash, which logs a panic and raises it again.
// The wrappers in this file recover first.

// Handler contains the panics of an event handler. The event that caused one is dropped.
func Handler(component string, h cache.ResourceEventHandler) cache.ResourceEventHandler {
	return cache.ResourceEventHandlerDetailedFuncs{
		AddFunc:    func(o any, initial bool) { Do(component, keyOf(o), func() { h.OnAdd(o, initial) }) },
		UpdateFunc: func(old, o any) { Do(component, keyOf(o), func() { h.OnUpdate(old, o) }) },
		DeleteFunc: func(o any) { Do(component, keyOf(o), func() { h.OnDelete(o) }) },
	}
}

// Index contains the panics of an index function. The object that caused one is left out of the index. It takes a
// function that cannot fail, because the store panics on an error.
func Index[T any](component string, keys func(T) []string) cache.IndexFunc {
	return func(o any) (values []string, _ error) {
		Do(component, keyOf(o), func() { values = keys(o.(T)) })
		return values, nil
	}
}

// Transform contains the panics of a transform. The object that caused one is cached as the transform left it, since an
// error would keep the informer from syncing.
func Transform(component string, transform cache.TransformFunc) cache.TransformFunc {
	return func(o any) (result any, err error) {
		result = o
		Do(component, keyOf(o), func() { result, err = transform(o) })
		return result, err
	}
}

// keyOf returns namespace/name of an object or a tombstone.
func keyOf(o any) string {
	key, err := cache.DeletionHandlingMetaNamespaceKeyFunc(o)
	if err != nil {
		return "unknown"
	}
	return key
}
