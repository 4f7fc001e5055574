package registry

import (
	"context"
	"time"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apiserver/pkg/storage"
)

// namedListTimeout is how long a list that the cache may serve waits for etcd.
const namedListTimeout = 3 * time.Second

// freshNamedLists reads a list of one name from etcd, even if its resourceVersion of 0 allows stale data. Before 1.35,
// `kubectl wait` and `kubectl rollout status` start with such a list, and take a lagging cache for a missing object or a
// finished rollout. The cache still answers while etcd does not.
type freshNamedLists struct {
	storage.Interface
	raw       storage.Interface
	hasQuorum func() bool
}

func (s freshNamedLists) GetList(ctx context.Context, key string, o storage.ListOptions, out runtime.Object) error {
	if !o.Recursive && o.ResourceVersion == "0" && o.ResourceVersionMatch == "" && s.hasQuorum() {
		ctx, cancel := context.WithTimeout(ctx, namedListTimeout)
		defer cancel()
		if s.raw.GetList(ctx, key, storage.ListOptions{Predicate: o.Predicate}, out) == nil {
			return nil
		}
	}
	return s.Interface.GetList(ctx, key, o, out)
}
