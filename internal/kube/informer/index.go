package informer

import (
	"k8s.io/client-go/tools/cache"

	"github.com/proa-project/proa/internal/kube/contain"
)

// Index adds an index to an informer, unless it already exists, and returns a function that looks up objects by key.
// Callers must not modify the objects.
func Index[T any](informer cache.SharedIndexInformer, name string, keys func(T) []string) (find func(key string) []T, err error) {
	indexer := informer.GetIndexer()
	err = informer.AddIndexers(cache.Indexers{name: contain.Index("informer", keys)})
	if _, exists := indexer.GetIndexers()[name]; !exists {
		return nil, err
	}
	return func(key string) []T {
		found, err := indexer.ByIndex(name, key)
		if err != nil {
			return nil // can't happen: the index exists
		}
		out := make([]T, len(found))
		for i, o := range found {
			out[i] = o.(T)
		}
		return out
	}, nil
}
