package objects

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/discovery"
	"k8s.io/utils/lru"

	"github.com/proa-project/proa/internal/controlplane/controllers/reconcile"
	"github.com/proa-project/proa/internal/kube/fake"
)

type countedDiscovery struct {
	discovery.ServerResourcesInterface
	calls atomic.Int32
}

func (d *countedDiscovery) ServerPreferredResources() ([]*metav1.APIResourceList, error) {
	d.calls.Add(1)
	return nil, nil
}

func TestDiscoveryIsRepeatedAfterANewKind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &countedDiscovery{}
		c := &garbageCollector{GarbageConfig: GarbageConfig{Discovery: d}, all: t.Context()}
		c.loop = reconcile.New("test", 1, c.reconcile)
		go func() { _ = c.loop.Run(t.Context()) }()
		c.kindsChanged()
		time.Sleep(time.Minute)
		if got := int(d.calls.Load()); got != len(afterNewKind) {
			t.Errorf("discovery ran %d times, want %d", got, len(afterNewKind))
		}
	})
}

func TestAListDoesNotProveThatAnOwnerIsGone(t *testing.T) {
	c := &garbageCollector{graph: newGraph(), absent: lru.New(1)}
	c.loop = reconcile.New("test", 1, c.reconcile)
	widgets := func(version string) kind {
		return kind{kind: schema.GroupVersionKind{Group: "x", Version: version, Kind: "Widget"}}
	}
	c.observed(widgets("v1"), &metav1.ObjectMeta{Name: "owner", UID: "owner"})
	c.observed(kind{}, &metav1.ObjectMeta{UID: "dependent", OwnerReferences: []metav1.OwnerReference{{APIVersion: "x/v1", Kind: "Widget", Name: "owner", UID: "owner"}}})
	c.replaced(widgets("v2"), nil)
	if _, known := c.graph.view("owner"); known || c.absent.Len() > 0 {
		t.Errorf("in the graph: %t, recorded as absent: %d", known, c.absent.Len())
	}
}

func TestARestoredDependentHasItsOwnerLookedUpAgain(t *testing.T) {
	c := &garbageCollector{graph: newGraph(), absent: lru.New(1)}
	c.loop = reconcile.New("test", 1, c.reconcile)
	ref := metav1.OwnerReference{APIVersion: "x/v1", Kind: "Widget", Name: "owner", UID: "owner"}
	dependent := &metav1.ObjectMeta{UID: "dependent", OwnerReferences: []metav1.OwnerReference{ref}}
	c.observed(kind{kind: schema.FromAPIVersionAndKind(ref.APIVersion, ref.Kind)}, &metav1.ObjectMeta{Name: "owner", UID: "owner"})
	c.observed(kind{}, dependent)
	c.deleted("owner")
	c.deleted("dependent")
	before := c.absent.Len()

	c.observed(kind{}, dependent)
	if before != 1 || c.absent.Len() != 0 {
		t.Errorf("%d and then %d owners are recorded as absent, want 1 and 0", before, c.absent.Len())
	}
}

func TestAKeptDependentHasItsRestoredOwnerLookedUpAgain(t *testing.T) {
	c := &garbageCollector{graph: newGraph(), absent: lru.New(1)}
	c.loop = reconcile.New("test", 1, c.reconcile)
	ref := metav1.OwnerReference{APIVersion: "x/v1", Kind: "Widget", Name: "owner", UID: "owner"}
	c.observed(kind{}, &metav1.ObjectMeta{UID: "kept"})
	c.absent.Add(ownerIn("", ref), nil)

	c.observed(kind{}, &metav1.ObjectMeta{UID: "kept", OwnerReferences: []metav1.OwnerReference{ref}})
	if c.absent.Len() != 0 {
		t.Error("the owner is still recorded as absent")
	}
}

func TestOwnersAreResolvedOnlyInServedVersions(t *testing.T) {
	client := fake.NewClientset()
	widgets := []metav1.APIResource{{Name: "widgets", Kind: "Widget"}}
	client.Resources = []*metav1.APIResourceList{{GroupVersion: "x/v3", APIResources: widgets}, {GroupVersion: "x/v2", APIResources: widgets}, {GroupVersion: "x/v1"}}
	c := &garbageCollector{GarbageConfig: GarbageConfig{Discovery: client.Discovery()}, kinds: kindsOf(client.Resources[:1])}
	for version, want := range map[string]bool{"v3": true, "v2": true, "v1": false, "v0": false} {
		for _, name := range []string{"Widget", "widget"} {
			if err := c.checkVersion(schema.GroupVersionKind{Group: "x", Version: version, Kind: name}); (err == nil) != want {
				t.Errorf("%s %s: %v", version, name, err)
			}
		}
	}
}
