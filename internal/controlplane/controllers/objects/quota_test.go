package objects

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	metadatafake "k8s.io/client-go/metadata/fake"
	"k8s.io/utils/clock"

	"github.com/proa-project/proa/internal/controlplane/controllers/reconcile/reconciletest"
	"github.com/proa-project/proa/internal/kube/fake"
	"github.com/proa-project/proa/internal/kube/informer"
)

// An object has no charge if admission did not see its quota yet, or if it took so long to store that the charge was taken back.
func TestObjectsWithoutAChargeAreCounted(t *testing.T) {
	for name, c := range map[string]struct{ quotaAge, within time.Duration }{
		"new quota": {2 * settling, 0},
		"old quota": {time.Minute, settling},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { countUncharged(t, c.quotaAge, c.within) })
		})
	}
}

func countUncharged(t *testing.T, quotaAge, within time.Duration) {
	ctx := t.Context()
	client := fake.NewClientset()
	factory := informer.New(client)
	watched := []schema.GroupVersionResource{v1.SchemeGroupVersion.WithResource("pods"), v1.SchemeGroupVersion.WithResource("configmaps")}
	loop, err := NewQuotaController(QuotaConfig{
		Client: client, Informers: factory, Clock: clock.RealClock{}, Shared: factory.Informer, Watched: watched,
	})
	check(t, err)
	reconciletest.Run(t, factory, loop)

	meta := metav1.ObjectMeta{Namespace: "ns", Name: "x"}
	uses := func(after time.Duration, want v1.ResourceList) {
		t.Helper()
		synctest.Sleep(after)
		q, err := client.CoreV1().ResourceQuotas("ns").Get(ctx, "x", metav1.GetOptions{})
		check(t, err)
		if !equality.Semantic.DeepEqual(q.Status.Used, want) {
			t.Fatalf("used %v, want %v", q.Status.Used, want)
		}
	}
	quota := &v1.ResourceQuota{ObjectMeta: meta, Spec: v1.ResourceQuotaSpec{Hard: amounts("pods", "9", "configmaps", "9")}}
	_, err = client.CoreV1().ResourceQuotas("ns").Create(ctx, quota, metav1.CreateOptions{})
	check(t, err)
	uses(quotaAge, amounts("pods", "0", "configmaps", "0"))
	_, err = client.CoreV1().Pods("ns").Create(ctx, &v1.Pod{ObjectMeta: meta}, metav1.CreateOptions{})
	check(t, err)
	uses(within, amounts("pods", "1", "configmaps", "0"))
	synctest.Sleep(2 * settling) // past the recalculation that follows the increase
	_, err = client.CoreV1().ConfigMaps("ns").Create(ctx, &v1.ConfigMap{ObjectMeta: meta}, metav1.CreateOptions{})
	check(t, err)
	uses(within, amounts("pods", "1", "configmaps", "1"))

	// The controller's own write arrives like this when its cache of quotas is behind those of the objects.
	synctest.Sleep(2 * settling)
	quota.Status = v1.ResourceQuotaStatus{Hard: quota.Spec.Hard, Used: amounts("pods", "0", "configmaps", "1")}
	_, err = client.CoreV1().ResourceQuotas("ns").UpdateStatus(ctx, quota, metav1.UpdateOptions{})
	check(t, err)
	uses(settling, amounts("pods", "1", "configmaps", "1"))
}

// Otherwise a namespace could fill its quota once a second for as long as a cache lags.
func TestAChargeIsKeptWhileItsObjectIsMissingFromTheCache(t *testing.T) {
	kinds := map[string]string{"pods": "Pod", "requests.cpu": "Pod", "services.nodeports": "Service", "configmaps": "ConfigMap"}
	for entry, kind := range kinds {
		synctest.Test(t, func(t *testing.T) {
			name := metav1.ObjectMeta{Namespace: "ns", Name: "x"}
			scheme := metadatafake.NewTestScheme()
			check(t, metav1.AddMetaToScheme(scheme))
			stored := metadatafake.NewSimpleMetadataClient(scheme,
				&metav1.PartialObjectMetadata{TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: kind}, ObjectMeta: name})
			resource := v1.SchemeGroupVersion.WithResource(strings.ToLower(kind) + "s")
			client := fake.NewClientset(
				&v1.ResourceQuota{ObjectMeta: name, Spec: v1.ResourceQuotaSpec{Hard: amounts(entry, "1", "requests.storage", "1")}},
				// The cache still has an earlier pod of that name.
				&v1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "x", UID: "old"}, Status: v1.PodStatus{Phase: v1.PodSucceeded}},
			)
			factory := informer.New(client)
			loop, err := NewQuotaController(QuotaConfig{
				Client: client, Metadata: stored, Informers: factory, Clock: clock.RealClock{},
				Shared: factory.Informer, Watched: []schema.GroupVersionResource{
					resource, v1.SchemeGroupVersion.WithResource("persistentvolumeclaims"),
				},
			})
			check(t, err)
			reconciletest.Run(t, factory, loop)
			quotas := client.CoreV1().ResourceQuotas("ns")
			uses := func(want string) *v1.ResourceQuota {
				t.Helper()
				synctest.Sleep(time.Minute)
				q, err := quotas.Get(t.Context(), "x", metav1.GetOptions{})
				if check(t, err); !equality.Semantic.DeepEqual(q.Status.Used, amounts(entry, want, "requests.storage", "0")) {
					t.Fatalf("used %v, want %s of %s", q.Status.Used, want, entry)
				}
				return q
			}

			charged := uses("0")
			charged.Status.Used = amounts(entry, "1", "requests.storage", "1") // the claim was rejected
			_, err = quotas.UpdateStatus(t.Context(), charged, metav1.UpdateOptions{})
			check(t, err)
			uses("1")
			check(t, stored.Resource(resource).Namespace("ns").Delete(t.Context(), "x", metav1.DeleteOptions{}))
			uses("0")
		})
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
