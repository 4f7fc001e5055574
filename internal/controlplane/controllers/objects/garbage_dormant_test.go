package objects

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/discovery"
	metadatafake "k8s.io/client-go/metadata/fake"
	clienttesting "k8s.io/client-go/testing"
	"k8s.io/client-go/tools/cache"
)

var (
	yards = schema.GroupVersionResource{Group: "sea", Version: "v1", Resource: "yards"}
	boats = schema.GroupVersionResource{Group: "sea", Version: "v1", Resource: "boats"}
)

// harbor runs a garbage collector for yards, which are in use, and boats, which are not. Its storage announces the first
// boat only when announce is closed.
type harbor struct {
	discovery.ServerResourcesInterface
	t        *testing.T
	client   *metadatafake.FakeMetadataClient
	hasBoats atomic.Bool
	announce chan struct{}
	// silent is a group version that fails discovery, which then has no boats either.
	silent atomic.Pointer[schema.GroupVersion]
}

func newHarbor(t *testing.T) *harbor {
	scheme := metadatafake.NewTestScheme()
	h := &harbor{t: t, announce: make(chan struct{})}
	h.must(metav1.AddMetaToScheme(scheme))
	h.client = metadatafake.NewSimpleMetadataClient(scheme)
	loop, err := NewGarbageCollector(GarbageConfig{Discovery: h, Metadata: h.client, Storage: h, Shared: noInformer})
	h.must(err)
	go func() { _ = loop.Run(t.Context()) }()
	synctest.Sleep(time.Minute)
	return h
}

func noInformer(schema.GroupVersionResource) cache.SharedIndexInformer { return nil }

func (h *harbor) must(err error) {
	h.t.Helper()
	if err != nil {
		h.t.Fatal(err)
	}
}

func (h *harbor) ServerPreferredResources() ([]*metav1.APIResourceList, error) {
	verbs := []string{"list", "watch", "delete"}
	lists := []*metav1.APIResourceList{{GroupVersion: "sea/v1", APIResources: []metav1.APIResource{
		{Name: "yards", Kind: "Yard", Verbs: verbs}, {Name: "boats", Kind: "Boat", Verbs: verbs},
	}}}
	if silent := h.silent.Load(); silent != nil {
		lists[0].APIResources = lists[0].APIResources[:1]
		return lists, &discovery.ErrGroupDiscoveryFailed{Groups: map[schema.GroupVersion]error{*silent: context.DeadlineExceeded}}
	}
	return lists, nil
}

func (h *harbor) WithoutEmpty(_ context.Context, _ string, all []schema.GroupVersionResource) ([]schema.GroupVersionResource, error) {
	return slices.DeleteFunc(all, func(r schema.GroupVersionResource) bool { return r == boats && !h.hasBoats.Load() }), nil
}

func (h *harbor) WhileEmpty(ctx context.Context, r schema.GroupVersionResource, confirmed func()) {
	if r != boats {
		return
	}
	confirmed()
	select {
	case <-ctx.Done():
	case <-h.announce:
	}
}

// create stores an object whose name and UID are its kind, and whose owners have the given kinds.
func (h *harbor) create(r schema.GroupVersionResource, kind string, meta metav1.ObjectMeta, owners ...string) {
	meta.Name = kind
	meta.UID = types.UID(kind)
	for _, owner := range owners {
		meta.OwnerReferences = append(meta.OwnerReferences, metav1.OwnerReference{
			APIVersion: "sea/v1", Kind: owner, Name: owner, UID: types.UID(owner), BlockOwnerDeletion: new(true),
		})
	}
	if r == boats {
		h.hasBoats.Store(true)
	}
	object := &metav1.PartialObjectMetadata{TypeMeta: metav1.TypeMeta{APIVersion: "sea/v1", Kind: kind}, ObjectMeta: meta}
	h.must(h.client.Tracker().Create(r, object, ""))
}

func (h *harbor) exists(r schema.GroupVersionResource, name string) bool {
	_, err := h.client.Tracker().Get(r, "", name)
	return !apierrors.IsNotFound(err)
}

// first returns the position of the first request with a verb, or -1.
func (h *harbor) first(verb string, r schema.GroupVersionResource) int {
	return slices.IndexFunc(h.client.Actions(), func(a clienttesting.Action) bool { return a.Matches(verb, r.Resource) })
}

func TestAResourceIsWatchedOnceItHasObjects(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHarbor(t)
		if h.first("watch", boats) >= 0 || h.first("watch", yards) < 0 {
			t.Errorf("the requests are %v, want only those for yards", h.client.Actions())
		}

		h.create(boats, "Boat", metav1.ObjectMeta{}, "Yard")
		close(h.announce)
		if synctest.Sleep(time.Second); h.exists(boats, "Boat") {
			t.Error("the boat outlives its yard")
		}
	})
}

func TestAnOwnerWaitsForTheFirstObjectOfAResource(t *testing.T) {
	for finalizer, verb := range map[string]string{metav1.FinalizerOrphanDependents: "patch", metav1.FinalizerDeleteDependents: "delete"} {
		synctest.Test(t, func(t *testing.T) {
			h := newHarbor(t)
			h.create(boats, "Boat", metav1.ObjectMeta{}, "Yard")
			h.create(yards, "Yard", metav1.ObjectMeta{DeletionTimestamp: new(metav1.Now()), Finalizers: []string{finalizer}})
			synctest.Sleep(time.Second)
			if boat, yard := h.first(verb, boats), h.first("patch", yards); boat < 0 || yard < boat {
				t.Errorf("%s: the requests are %v, want a %s of the boat before a patch of the yard", finalizer, h.client.Actions(), verb)
			}
		})
	}
}

func TestAnOwnerThatNoWatchHasSeenIsSoonLookedUpAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHarbor(t)
		h.create(boats, "Boat", metav1.ObjectMeta{})
		h.create(yards, "Yard", metav1.ObjectMeta{}, "Boat")
		synctest.Wait()
		h.must(h.client.Tracker().Delete(boats, "", "Boat"))
		close(h.announce)
		if synctest.Sleep(2 * time.Second); h.exists(yards, "Yard") {
			t.Error("the yard outlives its boat")
		}
	})
}

func TestADeletedResourceDelaysNoOwnerWhileAnotherGroupIsSilent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHarbor(t)
		h.client.PrependReactor("list", "boats", func(clienttesting.Action) (bool, runtime.Object, error) {
			return true, nil, apierrors.NewNotFound(boats.GroupResource(), "")
		})
		h.silent.Store(&schema.GroupVersion{Group: "air", Version: "v1"})
		synctest.Sleep(rediscover)

		h.hasBoats.Store(true) // the storage cannot rule out objects of a resource that it does not know
		h.create(yards, "Yard", metav1.ObjectMeta{DeletionTimestamp: new(metav1.Now()), Finalizers: []string{metav1.FinalizerDeleteDependents}})
		if synctest.Sleep(time.Second); h.first("patch", yards) < 0 {
			t.Errorf("the requests are %v, want a patch of the yard", h.client.Actions())
		}
	})
}

func TestAResourceOfASilentGroupStaysWatched(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHarbor(t)
		h.silent.Store(new(boats.GroupVersion()))
		synctest.Sleep(rediscover)

		h.create(boats, "Boat", metav1.ObjectMeta{}, "Yard")
		close(h.announce)
		if synctest.Sleep(time.Second); h.exists(boats, "Boat") {
			t.Error("the boat outlives its yard")
		}
	})
}
