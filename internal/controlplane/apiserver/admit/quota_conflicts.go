package admit

import (
	"context"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/resourceversion"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/kubernetes"
	typed "k8s.io/client-go/kubernetes/typed/core/v1"
	listers "k8s.io/client-go/listers/core/v1"
)

// quotaCacheLag bounds the wait before each of the plugin's three retries, which together have 10 seconds.
const quotaCacheLag = 3 * time.Second

// QuotaClient returns the client for the quota plugin. After a conflict, the plugin rereads the quota from its informer
// cache and retries immediately; if the cache is stale, every retry conflicts and the user's request fails. This client
// delays a conflict until the cache has a newer resource version, for at most quotaCacheLag.
func QuotaClient(client kubernetes.Interface, cached listers.ResourceQuotaLister) kubernetes.Interface {
	return quotaClientset{client, quotaGroup{client.CoreV1(), cached}}
}

type quotaClientset struct {
	kubernetes.Interface
	core quotaGroup
}

func (c quotaClientset) CoreV1() typed.CoreV1Interface { return c.core }

type quotaGroup struct {
	typed.CoreV1Interface
	cached listers.ResourceQuotaLister
}

func (g quotaGroup) ResourceQuotas(namespace string) typed.ResourceQuotaInterface {
	return quotaWriter{g.CoreV1Interface.ResourceQuotas(namespace), g.cached.ResourceQuotas(namespace)}
}

type quotaWriter struct {
	typed.ResourceQuotaInterface
	cached listers.ResourceQuotaNamespaceLister
}

func (w quotaWriter) UpdateStatus(ctx context.Context, q *corev1.ResourceQuota, o metav1.UpdateOptions) (*corev1.ResourceQuota, error) {
	updated, err := w.ResourceQuotaInterface.UpdateStatus(ctx, q, o)
	if apierrors.IsConflict(err) {
		// However the wait ends, the result is the conflict.
		_ = wait.PollUntilContextTimeout(ctx, 2*time.Millisecond, quotaCacheLag, true, func(context.Context) (bool, error) {
			cached, err := w.cached.Get(q.Name)
			if err != nil {
				return false, err
			}
			order, err := resourceversion.CompareResourceVersion(cached.ResourceVersion, q.ResourceVersion)
			return order > 0, err
		})
	}
	return updated, err
}
