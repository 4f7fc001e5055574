package writeback

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/proa-project/proa/internal/kube/restoring"
	"github.com/proa-project/proa/internal/kube/stored"
)

// holdTime is how long a namespace that existed before the restore stays held without a renewal, as after a crash of the
// server. Its workloads must not depend on somebody repeating the command.
const holdTime = 30 * time.Second

// hold is one request's hold of its namespace. A later request takes it over, which makes the earlier one fail.
type hold struct {
	*Writer
	request *restoring.Request
	at      Location

	mu       sync.Mutex
	own      restoring.Hold
	revision int64 // of the namespace, when it last had this hold
	// outlasts is set if the namespace is incomplete even without this request.
	outlasts bool
}

func (h *hold) key() string { return h.at.key("", h.request.Namespace) }

func (h *hold) acquire(ctx context.Context) error {
	h.own.Holder = rand.Text()
	if h.request.Create != nil {
		return h.create(ctx)
	}
	return h.update(ctx, func(namespace *v1.Namespace) error {
		_, h.outlasts = restoring.HoldOf(namespace, time.Now())
		if !restoring.IsUnfinished(namespace) {
			h.own.Until = time.Now().Add(holdTime)
		}
		h.mark(namespace)
		return nil
	})
}

func (h *hold) mark(namespace *v1.Namespace) {
	metav1.SetMetaDataAnnotation(&namespace.ObjectMeta, restoring.HoldAnnotation, h.own.String())
	metav1.SetMetaDataAnnotation(&namespace.ObjectMeta, restoring.FromAnnotation, h.request.Backup)
}

func (h *hold) create(ctx context.Context) error {
	object, _ := stored.Decode(h.request.Create)
	namespace, ok := object.(*v1.Namespace)
	if !ok || namespace.Name != h.request.Namespace {
		return errors.New("the request has no valid Namespace")
	}

	h.outlasts = true
	h.mark(namespace)
	isWritten, err := h.write(ctx, namespace, nil, 0)
	if err == nil && !isWritten {
		return fmt.Errorf("namespace %s has been created meanwhile: repeat the command", namespace.Name)
	}
	return err
}

func (h *hold) write(ctx context.Context, namespace *v1.Namespace, old stored.Object, revision int64) (isWritten bool, _ error) {
	put, err := h.at.put(ctx, h.key(), namespace)
	if err != nil {
		return false, err
	}
	result, err := h.Etcd.Txn(ctx).If(hasRevision(h.key(), revision)).Then(put).Commit()
	if err != nil || !result.Succeeded {
		return false, err
	}
	h.revision = result.Header.Revision
	h.Written(ctx, h.request.Backup, h.at, namespace, old)
	return true, nil
}

func hasRevision(key string, revision int64) clientv3.Cmp {
	return clientv3.Compare(clientv3.ModRevision(key), "=", revision)
}

func (h *hold) update(ctx context.Context, change func(*v1.Namespace) error) error {
	for {
		object, revision, err := h.get(ctx, h.at, h.key())
		if err != nil {
			return err
		}
		old, exists := object.(*v1.Namespace)
		if !exists || old.DeletionTimestamp != nil {
			return fmt.Errorf("namespace %s is being deleted: repeat the command when it is gone", h.request.Namespace)
		}

		namespace := old.DeepCopy()
		if err := change(namespace); err != nil {
			return err
		}
		if isWritten, err := h.write(ctx, namespace, old, revision); isWritten || err != nil {
			return err
		}
	}
}

// checkOwn fails if the hold has expired, or somebody has taken or removed it.
func (h *hold) checkOwn(namespace *v1.Namespace) error {
	if present, isHeld := restoring.HoldOf(namespace, time.Now()); !isHeld || present.Holder != h.own.Holder {
		return fmt.Errorf("the restore has lost its hold of namespace %s, perhaps to another: repeat the command", namespace.Name)
	}
	return nil
}

// guard returns the revision that the namespace must have in a transaction. failed is one that it no longer has, or 0.
func (h *hold) guard(ctx context.Context, failed int64) (revision int64, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	expires := !h.own.Until.IsZero()
	if failed == h.revision || expires && time.Until(h.own.Until) < holdTime/2 {
		err = h.update(ctx, func(namespace *v1.Namespace) error {
			if err := h.checkOwn(namespace); err != nil {
				return err
			}
			if expires {
				h.own.Until = time.Now().Add(holdTime)
			}
			h.mark(namespace)
			return nil
		})
	}
	return h.revision, err
}

func (h *hold) release(ctx context.Context) error {
	if h.outlasts && !h.request.Final {
		return nil
	}
	return h.update(ctx, func(namespace *v1.Namespace) error {
		if err := h.checkOwn(namespace); err != nil {
			return err
		}
		delete(namespace.Annotations, restoring.HoldAnnotation)
		if h.request.Final && !h.request.Partial {
			delete(namespace.Annotations, restoring.FromAnnotation)
		}
		return nil
	})
}

// get returns nil if there is no such key.
func (w *Writer) get(ctx context.Context, at Location, key string) (_ stored.Object, revision int64, _ error) {
	got, err := w.Etcd.Get(ctx, key)
	if err != nil || len(got.Kvs) == 0 {
		return nil, 0, err
	}
	object, err := at.decode(ctx, key, got.Kvs[0].Value)
	return object, got.Kvs[0].ModRevision, err
}
