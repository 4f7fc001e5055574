package contain

import "k8s.io/client-go/tools/cache"

// Informers run handlers, index functions and transforms under HandleCrash, which logs a panic and then re-panics. The
// wrappers in this file recover before HandleCrash sees the panic.

// Handler wraps an event handler to recover from panics. An event that causes a panic is dropped.
func Handler(component string, h cache.ResourceEventHandler) cache.ResourceEventHandler {
	return cache.ResourceEventHandlerDetailedFuncs{
		AddFunc:    func(o any, initial bool) { Do(component, keyOf(o), func() { h.OnAdd(o, initial) }) },
		UpdateFunc: func(old, o any) { Do(component, keyOf(o), func() { h.OnUpdate(old, o) }) },
		DeleteFunc: func(o any) { Do(component, keyOf(o), func() { h.OnDelete(o) }) },
	}
}

// Index wraps an index function to recover from panics. An object that causes a panic is left out of the index. The
// wrapper never returns an error, because client-go's store panics on index errors.
func Index[T any](component string, keys func(T) []string) cache.IndexFunc {
	return func(o any) (values []string, _ error) {
		Do(component, keyOf(o), func() { values = keys(o.(T)) })
		return values, nil
	}
}

// Transform wraps an informer transform to recover from panics. An object that causes a panic is cached, possibly half
// transformed, because returning an error would keep the informer from syncing.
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
