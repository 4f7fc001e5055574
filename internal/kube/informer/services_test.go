package informer

import (
	"testing"

	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/cache"
)

// Several components ask for the index, in any order.
func TestSlicesOfServices(t *testing.T) {
	shared := cache.NewSharedIndexInformer(nil, &discoveryv1.EndpointSlice{}, 0, cache.Indexers{})
	for range 2 {
		find, err := SlicesOfServices(shared)
		if err != nil {
			t.Fatal(err)
		}
		if len(shared.GetStore().ListKeys()) == 0 {
			for _, s := range []struct{ namespace, name, service string }{{"a", "x-1", "x"}, {"a", "x-2", "x"}, {"a", "y-1", "y"}, {"b", "x-1", "x"}} {
				err := shared.GetStore().Add(&discoveryv1.EndpointSlice{ObjectMeta: metav1.ObjectMeta{
					Namespace: s.namespace, Name: s.name, Labels: map[string]string{discoveryv1.LabelServiceName: s.service},
				}})
				if err != nil {
					t.Fatal(err)
				}
			}
		}
		if got := find("a", "x"); len(got) != 2 || got[0].Namespace != "a" || got[0].Labels[discoveryv1.LabelServiceName] != "x" {
			t.Errorf("a/x has %v", got)
		}
	}
}
