package informer

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/tools/cache"
)

// listOnly makes the reflector list first, instead of streaming the initial objects.
type listOnly struct{ *cache.ListWatch }

func (listOnly) IsWatchListSemanticsUnSupported() bool { return true }

func TestADelayedHandlerNeverSeesObjectsThatWereDeletedMeanwhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		poison, other := v1.Pod{ObjectMeta: metav1.ObjectMeta{Name: "poison"}}, v1.Pod{ObjectMeta: metav1.ObjectMeta{Name: "other"}}
		events, until := watch.NewFake(), make(chan struct{})
		shared := cache.NewSharedIndexInformer(listOnly{&cache.ListWatch{
			ListWithContextFunc: func(context.Context, metav1.ListOptions) (runtime.Object, error) {
				return &v1.PodList{Items: []v1.Pod{poison, other}}, nil
			},
			WatchFuncWithContext: func(context.Context, metav1.ListOptions) (watch.Interface, error) { return events, nil },
		}}, &v1.Pod{}, 0, nil)
		var seen []string
		r, err := delayedInformer{shared, Delayed{Until: until, Cancel: t.Context().Done()}}.AddEventHandler(cache.ResourceEventHandlerFuncs{
			AddFunc: func(o any) { seen = append(seen, o.(*v1.Pod).Name) },
		})
		if err != nil {
			t.Fatal(err)
		}
		go shared.RunWithContext(t.Context())
		events.Delete(&poison)
		synctest.Wait()
		if r.HasSynced() {
			t.Error("the handler has synced before it was added")
		}
		close(until)
		<-r.HasSyncedChecker().Done()
		if !slices.Equal(seen, []string{"other"}) {
			t.Errorf("the handler saw %v", seen)
		}
	})
}
