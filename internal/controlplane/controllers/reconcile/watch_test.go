package reconcile

import (
	"slices"
	"testing"
	"testing/synctest"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/cache"
	cachetesting "k8s.io/client-go/tools/cache/testing"
)

func TestARecreatedObjectIsADeletionAndACreation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pod := func(uid types.UID) *v1.Pod { return &v1.Pod{ObjectMeta: metav1.ObjectMeta{Name: "p", UID: uid}} }
		uid := func(o any) types.UID {
			if o == nil {
				return ""
			}
			return o.(*v1.Pod).UID
		}
		source := cachetesting.NewFakeControllerSource()
		defer source.Shutdown()
		pods := cache.NewSharedIndexInformer(source, &v1.Pod{}, 0, nil)
		var got [][2]types.UID
		loop := New("test", 1, nil)
		defer loop.queue.ShutDown()
		if err := loop.WatchChanges(pods, func(old, current any) []string {
			got = append(got, [2]types.UID{uid(old), uid(current)})
			return nil
		}); err != nil {
			t.Fatal(err)
		}
		go pods.RunWithContext(t.Context())

		source.Add(pod("a"))
		synctest.Wait()
		source.Modify(pod("a"))
		source.Modify(pod("b"))
		synctest.Wait()
		if want := [][2]types.UID{{"", "a"}, {"a", "a"}, {"a", ""}, {"", "b"}}; !slices.Equal(got, want) {
			t.Errorf("changes %q, want %q", got, want)
		}
	})
}
