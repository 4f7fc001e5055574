package objects

import (
	"errors"
	"slices"
	"testing"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	listers "k8s.io/client-go/listers/core/v1"
	metadatafake "k8s.io/client-go/metadata/fake"
	clienttesting "k8s.io/client-go/testing"
	"k8s.io/client-go/tools/cache"
	"k8s.io/utils/clock"

	"github.com/proa-project/proa/internal/kube/fake"
	"github.com/proa-project/proa/internal/kube/fidelity"
)

func TestTheContentOfARecreatedNamespaceIsKept(t *testing.T) {
	scheme := metadatafake.NewTestScheme()
	if err := metav1.AddMetaToScheme(scheme); err != nil {
		t.Fatal(err)
	}
	secret := &metav1.PartialObjectMetadata{TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "Secret"}, ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "s"}}
	for name, c := range map[string]struct {
		existing metav1.ObjectMeta
		kept     bool
	}{
		"terminating": {metav1.ObjectMeta{Name: "ns", DeletionTimestamp: &metav1.Time{}}, false},
		"gone":        {metav1.ObjectMeta{Name: "other"}, false},
		"recreated":   {metav1.ObjectMeta{Name: "ns"}, true},
	} {
		objects, secrets := metadatafake.NewSimpleMetadataClient(scheme, secret), v1.SchemeGroupVersion.WithResource("secrets")
		deleter := namespaceController{
			client: fake.NewClientset(&v1.Namespace{ObjectMeta: c.existing}), metadata: objects, clock: clock.RealClock{},
		}
		_, failure := deleter.deleteAll(t.Context(), "ns", secrets)
		if _, err := objects.Resource(secrets).Namespace("ns").Get(t.Context(), "s", metav1.GetOptions{}); (err == nil) != c.kept {
			t.Errorf("%s: delete: %v, get: %v", name, failure, err)
		}
	}
}

func TestEventsAreNotDeletedBeforeTheirWarningsAreKept(t *testing.T) {
	scheme := metadatafake.NewTestScheme()
	if err := metav1.AddMetaToScheme(scheme); err != nil {
		t.Fatal(err)
	}
	objects := metadatafake.NewSimpleMetadataClient(scheme, &metav1.PartialObjectMetadata{
		TypeMeta:   metav1.TypeMeta{APIVersion: "v1", Kind: "Event"},
		ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "e"},
	})
	client := fake.NewClientset()
	unavailable := errors.New("unavailable")
	client.PrependReactor("list", "events", func(clienttesting.Action) (bool, runtime.Object, error) { return true, nil, unavailable })

	events := v1.SchemeGroupVersion.WithResource("events")
	deleter := namespaceController{client: client, metadata: objects, clock: clock.RealClock{}}
	if _, err := deleter.deleteAll(t.Context(), "ns", events); !errors.Is(err, unavailable) {
		t.Errorf("deleteAll returned %v, want the error of the list", err)
	}
	if _, err := objects.Resource(events).Namespace("ns").Get(t.Context(), "e", metav1.GetOptions{}); err != nil {
		t.Errorf("the event is gone: %v", err)
	}
}

func TestEventsAreDeletedOnceTheirWarningsAreStoredOrDenied(t *testing.T) {
	scheme := metadatafake.NewTestScheme()
	if err := metav1.AddMetaToScheme(scheme); err != nil {
		t.Fatal(err)
	}
	meta := metav1.ObjectMeta{Namespace: "ns", Name: "e", UID: "1"}
	events := v1.SchemeGroupVersion.WithResource("events")
	for name, c := range map[string]struct {
		failure error
		copies  int
		deleted bool
	}{
		"stored":      {copies: 1, deleted: true},
		"unavailable": {failure: apierrors.NewServiceUnavailable("restarting")},
		"over quota":  {failure: apierrors.NewForbidden(events.GroupResource(), "e", errors.New("quota")), deleted: true},
	} {
		objects := metadatafake.NewSimpleMetadataClient(scheme,
			&metav1.PartialObjectMetadata{TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "Event"}, ObjectMeta: meta})
		client := fake.NewClientset(&v1.Event{ObjectMeta: meta, Reason: fidelity.Reason, Message: fidelity.VolumeUpdate.Message("volume v")})
		client.PrependReactor("create", "events", func(clienttesting.Action) (bool, runtime.Object, error) {
			return c.failure != nil, nil, c.failure
		})
		kept := client.CoreV1().Events(metav1.NamespaceDefault)
		deleter := namespaceController{client: client, metadata: objects, clock: clock.RealClock{}, differences: kept}

		_, failure := deleter.deleteAll(t.Context(), "ns", events)
		_, err := objects.Resource(events).Namespace("ns").Get(t.Context(), "e", metav1.GetOptions{})
		if deleted := apierrors.IsNotFound(err); deleted != c.deleted {
			t.Errorf("%s: deleted is %t, want %t; deleteAll returned %v", name, deleted, c.deleted, failure)
		}

		if err := deleter.keepDifferences(t.Context(), "ns"); (err == nil) != c.deleted {
			t.Errorf("%s: a retry returned %v, want the first result, %v", name, err, failure)
		}
		if list, err := kept.List(t.Context(), metav1.ListOptions{}); err != nil || len(list.Items) != c.copies {
			t.Errorf("%s: got %v, %v, want %d copies", name, list, err, c.copies)
		}
	}
}

func TestOnlyTheLastDeletionQueuesATerminatingNamespace(t *testing.T) {
	namespaces := cache.NewIndexer(cache.MetaNamespaceKeyFunc, nil)
	for _, meta := range []metav1.ObjectMeta{{Name: "active"}, {Name: "terminating", DeletionTimestamp: &metav1.Time{}}} {
		if err := namespaces.Add(&v1.Namespace{ObjectMeta: meta}); err != nil {
			t.Fatal(err)
		}
	}
	handle := lastDeleted(listers.NewNamespaceLister(namespaces))
	pod, other := &metav1.ObjectMeta{Namespace: "terminating"}, &metav1.ObjectMeta{Namespace: "active"}
	for i, step := range []struct {
		old, current any
		want         []string
	}{
		{current: pod},
		{current: pod},
		{current: other},
		{old: pod, current: pod},
		{old: pod},
		{old: pod, want: []string{"terminating"}},
		{old: other},
	} {
		if got := handle(step.old, step.current); !slices.Equal(got, step.want) {
			t.Errorf("step %d queued %v, want %v", i, got, step.want)
		}
	}
}
