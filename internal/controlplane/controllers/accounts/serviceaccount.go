package accounts

import (
	"context"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/proa-project/proa/internal/controlplane/controllers/reconcile"
	"github.com/proa-project/proa/internal/kube/apierr"
	"github.com/proa-project/proa/internal/kube/informer"
)

const defaultAccountName = "default"

// DefaultServiceAccount returns the ServiceAccount that every namespace gets.
func DefaultServiceAccount() *v1.ServiceAccount {
	return &v1.ServiceAccount{ObjectMeta: metav1.ObjectMeta{Name: defaultAccountName}}
}

// NewServiceAccountController returns a controller that creates the "default" ServiceAccount in each namespace, and
// recreates it if deleted.
func NewServiceAccountController(client kubernetes.Interface, factory informer.Factory) (*reconcile.Loop, error) {
	namespaces, accounts := informer.Namespaces(factory).Lister(), informer.ServiceAccounts(factory).Lister()
	loop := reconcile.New("serviceaccount", 1, func(ctx context.Context, key string) error {
		ns, err := namespaces.Get(key)
		if err != nil || ns.Status.Phase == v1.NamespaceTerminating {
			return apierr.IgnoreNotFound(err)
		}
		if _, err := accounts.ServiceAccounts(key).Get(defaultAccountName); !apierrors.IsNotFound(err) {
			return err
		}
		_, err = client.CoreV1().ServiceAccounts(key).Create(ctx, DefaultServiceAccount(), metav1.CreateOptions{})
		if apierrors.IsAlreadyExists(err) || apierrors.HasStatusCause(err, v1.NamespaceTerminatingCause) {
			return nil
		}
		return err
	})
	loop.SetNamespaceFunc(func(key string) string { return key })
	if err := loop.Watch(informer.Namespaces(factory).Informer(), nil); err != nil {
		return nil, err
	}
	return loop, loop.Watch(informer.ServiceAccounts(factory).Informer(), func(o any) []string {
		if account := o.(*v1.ServiceAccount); account.Name == defaultAccountName {
			return []string{account.Namespace}
		}
		return nil
	})
}
