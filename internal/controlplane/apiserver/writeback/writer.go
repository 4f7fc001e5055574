// Package writeback writes saved objects into etcd as they are, without defaults, validation or admission (ADR 46). It
// implements restoring.Storage, which only root on a server can reach.
//
//	check ─▶ hold the namespace ─▶ allocate ─▶ settle ─▶ wave ─▶ … ─▶ settle ─▶ release the namespace
//
// Each object has its own transaction, so etcd's limits on transactions do not apply, and watch caches get one event per
// revision. A transaction requires both the hold and the revision that the command has read, so it never overwrites what the
// command has not seen, or writes to a namespace that is being deleted.
package writeback

import (
	"context"
	"fmt"

	clientv3 "go.etcd.io/etcd/client/v3"
	"k8s.io/apimachinery/pkg/api/validation/path"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apiserver/pkg/storage/value"

	"github.com/proa-project/proa/internal/kube/restoring"
	"github.com/proa-project/proa/internal/kube/stored"
)

// Writer connects the steps to an API server.
type Writer struct {
	Etcd *clientv3.Client
	// Locate returns where a kind is stored, or why the server could not read an object that is stored in that version.
	Locate func(schema.GroupVersionKind) (Location, error)
	// Prepare allocates what is unique in the cluster, and changes the objects if necessary.
	Prepare func(ctx context.Context, objects []stored.Object, report func(stored.Object, string)) error
	// Written is called after each write. old is nil for a new object.
	Written func(ctx context.Context, backup string, at Location, object, old stored.Object)
	// AwaitCached returns when the server's own informer of a resource, if there is one, has a revision.
	AwaitCached func(ctx context.Context, at Location, revision int64) error
}

var _ restoring.Storage = (*Writer)(nil)

// Location is where the objects of a kind are in etcd.
type Location struct {
	Resource    schema.GroupVersionResource
	Dir         string
	Namespaced  bool
	Transformer value.Transformer
}

func (l Location) key(namespace, name string) string {
	if l.Namespaced {
		return l.Dir + "/" + namespace + "/" + name
	}
	return l.Dir + "/" + name
}

func (l Location) decrypt(ctx context.Context, key string, data []byte) ([]byte, error) {
	plain, _, err := l.Transformer.TransformFromStorage(ctx, data, value.DefaultContext(key))
	return plain, err
}

func (l Location) decode(ctx context.Context, key string, data []byte) (stored.Object, error) {
	plain, err := l.decrypt(ctx, key, data)
	if err != nil {
		return nil, err
	}
	return stored.Decode(plain)
}

func (l Location) put(ctx context.Context, key string, object stored.Object, options ...clientv3.OpOption) (clientv3.Op, error) {
	data, err := stored.Encode(object)
	if err == nil {
		data, err = l.Transformer.TransformToStorage(ctx, data, value.DefaultContext(key))
	}
	return clientv3.OpPut(key, string(data), options...), err
}

func checkName(name string) error {
	if name == "" || len(path.IsValidPathSegmentName(name)) > 0 {
		return fmt.Errorf("%q is not a valid name", name)
	}
	return nil
}

// pageSize limits the objects in one response of etcd.
const pageSize = 500

// ReadObjects reads etcd itself, so it needs no conversion webhook, whose pods may be among the missing objects.
func (w *Writer) ReadObjects(ctx context.Context, query restoring.Query) (restoring.Found, error) {
	found := restoring.Found{Unserved: map[string]string{}}
	if err := checkName(query.Namespace); err != nil {
		return found, err
	}

	isRead := map[string]bool{}
	for _, kind := range query.Kinds {
		switch at, err := w.Locate(kind); {
		case err != nil:
			found.Unserved[kind.String()] = err.Error()
		case !at.Namespaced:
			found.Unserved[kind.String()] = "its kind has no namespace in this cluster"
		case !isRead[at.Dir]:
			isRead[at.Dir] = true
			values, err := w.readAll(ctx, at, query.Namespace)
			if err != nil {
				return found, fmt.Errorf("read the %s: %w", at.Resource.GroupResource(), err)
			}
			found.Objects = append(found.Objects, values...)
		}
	}
	return found, nil
}

func (w *Writer) readAll(ctx context.Context, at Location, namespace string) (values []restoring.Value, _ error) {
	from := at.key(namespace, "")
	end := clientv3.GetPrefixRangeEnd(from)
	for {
		page, err := w.Etcd.Get(ctx, from, clientv3.WithRange(end), clientv3.WithLimit(pageSize))
		if err != nil {
			return nil, err
		}
		for _, kv := range page.Kvs {
			data, err := at.decrypt(ctx, string(kv.Key), kv.Value)
			if err != nil {
				return nil, err
			}
			values = append(values, restoring.Value{Data: data, Revision: kv.ModRevision})
			from = string(kv.Key) + "\x00"
		}
		if !page.More {
			return values, nil
		}
	}
}
