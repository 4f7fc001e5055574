package reconcile

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/cache"

	"github.com/proa-project/proa/internal/kube/restoring"
)

func TestKeysWaitUntilTheHoldOfTheirNamespaceEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hub := &Hub{holds: holds{namespaces: cache.NewStore(cache.MetaNamespaceKeyFunc), parked: map[string]map[parkedKey]bool{}}}
		update := func(name string, hold restoring.Hold, deleted *metav1.Time) {
			namespace := &v1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: name, DeletionTimestamp: deleted}}
			metav1.SetMetaDataAnnotation(&namespace.ObjectMeta, restoring.HoldAnnotation, hold.String())
			if err := hub.holds.namespaces.Update(namespace); err != nil {
				t.Fatal(err)
			}
			hub.holds.requeue(namespace)
		}
		held := restoring.Hold{Holder: "a"}
		update("released", held, nil)
		update("deleted", held, nil)
		update("expired", restoring.Hold{Holder: "a", Until: time.Now().Add(time.Minute)}, nil)

		var mu sync.Mutex
		var done []string
		loop := New("holds", 1, func(_ context.Context, key string) error {
			mu.Lock()
			defer mu.Unlock()
			done = append(done, namespaceOf(key))
			return nil
		})
		loop.WakeBy(hub)
		go func() { _ = loop.Run(t.Context()) }()
		want := func(after time.Duration, namespaces ...string) {
			t.Helper()
			synctest.Sleep(after)
			mu.Lock()
			defer mu.Unlock()
			if !slices.Equal(done, namespaces) {
				t.Errorf("got the keys of %q, want %q", done, namespaces)
			}
			done = nil
		}

		for _, namespace := range []string{"free", "released", "deleted", "expired"} {
			loop.Add(namespace + "/key")
		}
		want(time.Second, "free")
		want(time.Hour, "expired")
		update("released", restoring.Hold{Holder: "b"}, nil)
		want(time.Second)
		update("released", restoring.Hold{}, nil)
		want(time.Second, "released")
		update("deleted", held, new(metav1.Now()))
		want(time.Second, "deleted")
	})
}
