package admit

import (
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	listers "k8s.io/client-go/listers/core/v1"
	clienttesting "k8s.io/client-go/testing"
	"k8s.io/client-go/tools/cache"

	"github.com/proa-project/proa/internal/kube/fake"
)

func TestAConflictingChargeWaitsForANewerQuota(t *testing.T) {
	version := func(v string) *corev1.ResourceQuota {
		return &corev1.ResourceQuota{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "q", ResourceVersion: v}}
	}
	for name, c := range map[string]struct {
		afterASecond func(cache.Indexer) error
		waits        time.Duration
	}{
		"newer":           {func(i cache.Indexer) error { return i.Update(version("11")) }, time.Second},
		"the one charged": {func(i cache.Indexer) error { return i.Update(version("10")) }, quotaCacheLag},
		"deleted":         {func(i cache.Indexer) error { return i.Delete(version("11")) }, time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			client := fake.NewClientset()
			client.PrependReactor("update", "resourcequotas", func(clienttesting.Action) (bool, runtime.Object, error) {
				return true, nil, apierrors.NewConflict(corev1.Resource("resourcequotas"), "q", nil)
			})
			cached := cache.NewIndexer(cache.MetaNamespaceKeyFunc, cache.Indexers{})
			if err := cached.Add(version("9")); err != nil {
				t.Fatal(err)
			}
			time.AfterFunc(time.Second, func() {
				if err := c.afterASecond(cached); err != nil {
					t.Error(err)
				}
			})

			start := time.Now()
			quotas := QuotaClient(client, listers.NewResourceQuotaLister(cached)).CoreV1().ResourceQuotas("ns")
			_, err := quotas.UpdateStatus(t.Context(), version("10"), metav1.UpdateOptions{})
			if waited := time.Since(start).Truncate(time.Second); !apierrors.IsConflict(err) || waited != c.waits {
				t.Errorf("%s: %v after %v, want a conflict after %v", name, err, waited, c.waits)
			}
		})
	}
}
