package registry

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apiserver/pkg/storage"
)

var anyVersion = storage.ListOptions{ResourceVersion: "0", Predicate: storage.Everything}

func TestAListOfOneNameSeesTheLatestWrite(t *testing.T) {
	b := newBackend(t)
	must := boats{t: t}.must
	pods := open(t, b.Options(schema.GroupResource{Resource: "pods"}, "pods", unstructured.UnstructuredJSONScheme, nil, true))
	must(b.WaitReady(t.Context()))
	custom := open(t, b.CustomOptions(schema.GroupResource{Group: "sea.example", Resource: "boats"}, "boats"))

	for resource, s := range map[string]storage.Interface{"pods": pods, "boats": custom} {
		for i := range 50 {
			key := fmt.Sprintf("/%s/n/p%d", resource, i)
			object, list := &unstructured.Unstructured{}, &unstructured.UnstructuredList{}
			must(object.UnmarshalJSON(fmt.Appendf(nil, `{"apiVersion": "v1", "kind": "X", "metadata": {"namespace": "n", "name": "p%d"}}`, i)))
			must(s.Create(t.Context(), key, object, nil, 0))
			must(s.GetList(t.Context(), key, anyVersion, list))
			if len(list.Items) != 1 {
				t.Fatalf("%s: got %d items after its creation, want 1", key, len(list.Items))
			}
		}
	}
}

// listFunc is a storage that can only list.
type listFunc struct {
	storage.Interface
	list func(context.Context) error
}

func (s listFunc) GetList(ctx context.Context, _ string, _ storage.ListOptions, _ runtime.Object) error {
	return s.list(ctx)
}

func TestTheCacheServesListsWhileEtcdIsSilent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := freshNamedLists{
			Interface: listFunc{list: context.Context.Err},
			raw:       listFunc{list: func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() }},
		}
		for name, c := range map[string]struct {
			recursive, hasQuorum bool
			want                 time.Duration
		}{
			"one name":                {hasQuorum: true, want: namedListTimeout},
			"one name without quorum": {},
			"all names":               {recursive: true, hasQuorum: true},
		} {
			began, options := time.Now(), anyVersion
			options.Recursive = c.recursive
			s.hasQuorum = func() bool { return c.hasQuorum }
			if err := s.GetList(t.Context(), "/pods/n/p", options, nil); err != nil || time.Since(began) != c.want {
				t.Errorf("%s: got %v after %v, want the cache's list after %v", name, err, time.Since(began), c.want)
			}
		}
	})
}
