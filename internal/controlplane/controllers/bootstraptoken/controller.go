// Package bootstraptoken deletes expired bootstrap tokens. The API server rejects them anyway; this only cleans
// up.
package bootstraptoken

import (
	"context"
	"errors"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	bootstrapapi "k8s.io/cluster-bootstrap/token/api"
	"k8s.io/cluster-bootstrap/util/secrets"
	"k8s.io/utils/clock"

	"github.com/proa-project/proa/internal/controlplane/controllers/reconcile"
)

// interval is the polling period. The controller polls because it has no Secret informer.
const interval = 10 * time.Minute

// New returns a controller that deletes expired tokens at startup and then periodically.
func New(client kubernetes.Interface, c clock.PassiveClock) (*reconcile.Loop, error) {
	var loop *reconcile.Loop
	loop = reconcile.New("bootstraptoken", 1, func(ctx context.Context, key string) error {
		loop.AddAfter(key, interval)
		return removeExpired(ctx, client, c.Now())
	})
	loop.Add("all")
	return loop, nil
}

func removeExpired(ctx context.Context, client kubernetes.Interface, now time.Time) error {
	kept := client.CoreV1().Secrets(metav1.NamespaceSystem)
	list, err := kept.List(ctx, metav1.ListOptions{FieldSelector: "type=" + string(bootstrapapi.SecretTypeBootstrapToken)})
	if err != nil {
		return err
	}
	var failed []error
	for i := range list.Items {
		s := &list.Items[i]
		if s.Type != bootstrapapi.SecretTypeBootstrapToken || !secrets.HasExpired(s, now) {
			continue
		}
		err := kept.Delete(ctx, s.Name, metav1.DeleteOptions{Preconditions: metav1.NewUIDPreconditions(string(s.UID))})
		if err != nil && !apierrors.IsNotFound(err) {
			failed = append(failed, err)
		}
	}
	return errors.Join(failed...)
}
