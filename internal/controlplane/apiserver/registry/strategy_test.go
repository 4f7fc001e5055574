package registry

import (
	"testing"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apiserver/pkg/registry/rest"

	"github.com/proa-project/proa/internal/controlplane/apiserver/resource"
)

// TestGracePeriodAfterStaleRead checks a deletion that the library tries with a cached pod without a node, and then
// with the newest state of it.
func TestGracePeriodAfterStaleRead(t *testing.T) {
	pods := graceful{strategy{r: resource.Resource{Delete: func(obj runtime.Object, asked *int64) (int64, bool) {
		switch {
		case obj.(*v1.Pod).Spec.NodeName == "":
			return 0, true
		case asked != nil:
			return *asked, true
		}
		return 30, true
	}}}}
	for _, c := range []struct {
		asked *int64
		want  int64
	}{{nil, 30}, {new(int64(5)), 5}, {new(int64(0)), 0}} {
		o := &metav1.DeleteOptions{GracePeriodSeconds: c.asked}
		check := withAskedGrace(rest.ValidateAllObjectFunc, o)
		for _, node := range []string{"", "n"} {
			pod := &v1.Pod{Spec: v1.PodSpec{NodeName: node}}
			if err := check(t.Context(), pod); err != nil {
				t.Fatal(err)
			}
			pods.CheckGracefulDelete(t.Context(), pod, o)
		}
		if *o.GracePeriodSeconds != c.want {
			t.Errorf("the pod gets %d s, want %d", *o.GracePeriodSeconds, c.want)
		}
	}
}

// TestGeneration checks that a changed annotation counts for resources whose controller copies annotations, but not where the
// controller itself writes it, with the status.
func TestGeneration(t *testing.T) {
	main := strategy{r: resource.Resource{
		Generation: true, SpecOf: func(obj runtime.Object) any { return accessor(obj).GetAnnotations() }, Subresources: map[string]resource.Update{"status": {}},
	}}
	for _, c := range []struct {
		how  string
		by   strategy
		want int64
	}{{"update", main, 2}, {"update of the status", main.sub("status"), 1}} {
		old := &v1.Pod{ObjectMeta: metav1.ObjectMeta{Generation: 1}}
		pod := old.DeepCopy()
		pod.Annotations = map[string]string{"revision": "1"}
		c.by.PrepareForUpdate(t.Context(), pod, old)
		if pod.Generation != c.want {
			t.Errorf("%s: generation %d, want %d", c.how, pod.Generation, c.want)
		}
	}
}
