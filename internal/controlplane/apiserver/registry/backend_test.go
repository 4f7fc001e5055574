package registry

import (
	"context"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/apiserver/pkg/registry/generic"
	genericregistry "k8s.io/apiserver/pkg/registry/generic/registry"
	"k8s.io/apiserver/pkg/storage"

	"github.com/proa-project/proa/internal/controlplane/etcd"
)

// The first use of a custom resource begins a watch in etcd. The watch caches of other resources still learn that they
// are up to date, even if nothing is written afterwards.
func TestCustomResourceDoesNotDelayOthers(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	b := newBackend(t)
	builtin := open(t, b.Options(schema.GroupResource{Resource: "configmaps"}, "configmaps", unstructured.UnstructuredJSONScheme, nil, true))
	if err := b.WaitReady(ctx); err != nil {
		t.Fatal(err)
	}
	if _, err := b.client.Put(ctx, "another/key", ""); err != nil {
		t.Fatal(err)
	}
	custom := open(t, b.CustomOptions(schema.GroupResource{Group: "sea.example", Resource: "boats"}, "boats"))
	for name, s := range map[string]storage.Interface{"configmaps": builtin, "boats": custom} {
		selection := storage.SelectionPredicate{Label: labels.Everything(), Field: fields.Everything(), AllowWatchBookmarks: true, GetAttrs: storage.DefaultNamespaceScopedAttr}
		initial := true
		w, err := s.Watch(ctx, "/"+name, storage.ListOptions{Predicate: selection, Recursive: true, SendInitialEvents: &initial})
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		if e := <-w.ResultChan(); e.Type != watch.Bookmark {
			t.Errorf("%s: %v instead of the end of the initial events", name, e)
		}
		w.Stop()
	}
}

func open(t *testing.T, o generic.RESTOptions) storage.Interface {
	t.Helper()
	prefix := "/" + o.ResourcePrefix
	key := func(object runtime.Object) (string, error) { return storage.NamespaceKeyFunc(prefix+"/", object) }
	parseKey := genericregistry.NamespaceReverseKeyFunc(prefix)
	newObject := func() runtime.Object { return &unstructured.Unstructured{} }
	newList := func() runtime.Object { return &unstructured.UnstructuredList{} }
	s, destroy, err := o.Decorator(o.StorageConfig, prefix, key, parseKey, newObject, newList, storage.DefaultNamespaceScopedAttr, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(destroy)
	return s
}

func newBackend(t *testing.T) *Backend {
	t.Helper()
	store, err := etcd.Start(t.Context(), etcd.Config{Dir: t.TempDir(), NoFsync: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { store.Close() })
	b := NewBackend(store.Client())
	t.Cleanup(b.Stop)
	return b
}

func TestAPodIsDeletedAtTheFirstAttemptAfterAnUpdate(t *testing.T) {
	b := newBackend(t)
	pods := open(t, b.Options(schema.GroupResource{Resource: "pods"}, "pods", unstructured.UnstructuredJSONScheme, nil, true))
	must := boats{t: t}.must
	must(b.WaitReady(t.Context()))
	for range 20 {
		const key = "/pods/n/p"
		pod, out := &unstructured.Unstructured{}, &unstructured.Unstructured{}
		must(pod.UnmarshalJSON([]byte(`{"apiVersion": "v1", "kind": "Pod", "metadata": {"namespace": "n", "name": "p"}}`)))
		must(pods.Create(t.Context(), key, pod, out, 0))
		must(pods.Get(t.Context(), key, storage.GetOptions{ResourceVersion: out.GetResourceVersion()}, out))
		pod.SetDeletionGracePeriodSeconds(new(int64(0)))
		update := storage.SimpleUpdate(func(runtime.Object) (runtime.Object, error) { return pod, nil })
		must(pods.GuaranteedUpdate(t.Context(), key, out, false, nil, update, nil))

		attempts := 0
		count := func(context.Context, runtime.Object) error { attempts++; return nil }
		must(pods.Delete(t.Context(), key, out, nil, count, nil, storage.DeleteOptions{}))
		if attempts != 1 {
			t.Fatalf("the deletion was validated %d times, want once", attempts)
		}
	}
}
