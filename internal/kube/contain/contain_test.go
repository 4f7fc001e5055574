package contain

import (
	"errors"
	"io"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/cache"
)

func counted(t *testing.T) (total float64) {
	t.Helper()
	registry := prometheus.NewRegistry()
	registry.MustRegister(Metric())
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, family := range families {
		for _, m := range family.GetMetric() {
			total += m.GetCounter().GetValue()
		}
	}
	return total
}

func TestPanicBecomesAnErrorAndIsCounted(t *testing.T) {
	before := counted(t)
	err := Run("job", "ns/a", func() error { panic("bug") })
	if p, ok := errors.AsType[*PanicError](err); !ok || *p != (PanicError{"job", "ns/a", "bug"}) {
		t.Errorf("got %v", err)
	}
	if err := Run("job", "ns/b", func() error { return io.EOF }); !errors.Is(err, io.EOF) {
		t.Errorf("got %v, want the function's error", err)
	}
	if got := counted(t) - before; got != 1 {
		t.Errorf("counted %v panics, want 1", got)
	}
}

func TestActiveListsOnlyRunningCalls(t *testing.T) {
	var during []Call
	Do("job", "ns/a", func() { during = Active(); panic("bug") })
	if len(during) != 1 || during[0].Component != "job" || during[0].Object != "ns/a" || len(Active()) != 0 {
		t.Errorf("during the call: %v; after it: %v", during, Active())
	}
}

func TestInformerCallbacksSurvivePanics(t *testing.T) {
	before, object := counted(t), &metav1.ObjectMeta{Name: "a"}
	bug := func(any) { panic("bug") }
	h := Handler("test", cache.ResourceEventHandlerFuncs{AddFunc: bug, DeleteFunc: bug, UpdateFunc: func(_, o any) { bug(o) }})
	h.OnAdd(object, true)
	h.OnUpdate(object, object)
	h.OnDelete(cache.DeletedFinalStateUnknown{Key: "a", Obj: object})

	store := cache.NewIndexer(cache.MetaNamespaceKeyFunc, cache.Indexers{"i": Index("test", func(any) []string { panic("bug") })})
	if err := store.Add(object); err != nil || len(store.List()) != 1 {
		t.Errorf("the object was not stored: %v", err)
	}
	if got, err := Transform("test", func(any) (any, error) { panic("bug") })(object); got != object || err != nil {
		t.Errorf("the transform returned %v, %v", got, err)
	}
	if got := counted(t) - before; got != 5 {
		t.Errorf("counted %v panics, want 5", got)
	}
}
