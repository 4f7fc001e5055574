// Package accounttoken maintains service account token Secrets, and watches no other Secrets. It deletes a Secret when
// its service account is deleted. If the account exists and the Secret has no token yet, it sends a no-op update, which
// makes the API server fill in the token.
package accounttoken

import (
	"context"
	"errors"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	coreinformers "k8s.io/client-go/informers/core/v1"
	"k8s.io/client-go/kubernetes"
	listers "k8s.io/client-go/listers/core/v1"
	"k8s.io/client-go/tools/cache"
	"k8s.io/utils/ptr"

	"github.com/proa-project/proa/internal/controlplane/controllers/reconcile"
	"github.com/proa-project/proa/internal/kube/informer"
)

type controller struct {
	client   kubernetes.Interface
	accounts listers.ServiceAccountLister
	secrets  listers.SecretLister
}

// New returns a controller that watches service accounts and their token Secrets.
func New(client kubernetes.Interface, factory informer.Factory) (*reconcile.Loop, error) {
	accounts := informer.ServiceAccounts(factory)
	secrets := coreinformers.NewFilteredSecretInformer(client, metav1.NamespaceAll, 0, cache.Indexers{cache.NamespaceIndex: cache.MetaNamespaceIndexFunc},
		func(o *metav1.ListOptions) { o.FieldSelector = "type=" + string(v1.SecretTypeServiceAccountToken) })
	c := &controller{client: client, accounts: accounts.Lister(), secrets: listers.NewSecretLister(secrets.GetIndexer())}
	loop := reconcile.New("accounttoken", 1, reconcile.ForEach(func(namespace, name string) (*v1.Secret, error) {
		return c.secrets.Secrets(namespace).Get(name)
	}, c.reconcile))
	loop.RunAlongside(secrets.RunWithContext)
	return loop, errors.Join(loop.Watch(secrets, nil), loop.Watch(accounts.Informer(), c.secretsOf))
}

// secretsOf returns the keys of a service account's token Secrets.
func (c *controller) secretsOf(object any) (keys []string) {
	account := object.(*v1.ServiceAccount)
	secrets, _ := c.secrets.Secrets(account.Namespace).List(labels.Everything()) // listing an informer cache never fails
	for _, s := range secrets {
		if s.Annotations[v1.ServiceAccountNameKey] == account.Name {
			keys = append(keys, reconcile.KeyOf(s))
		}
	}
	return keys
}

func (c *controller) reconcile(ctx context.Context, s *v1.Secret) error {
	secrets := c.client.CoreV1().Secrets(s.Namespace)
	orphaned, err := c.isOrphaned(ctx, s)
	switch {
	case err != nil:
	case orphaned:
		err = secrets.Delete(ctx, s.Name, metav1.DeleteOptions{Preconditions: metav1.NewUIDPreconditions(string(s.UID))})
	case len(s.Data[v1.ServiceAccountTokenKey]) == 0 && !ptr.Deref(s.Immutable, false):
		_, err = secrets.Update(ctx, s.DeepCopy(), metav1.UpdateOptions{})
	}
	if apierrors.IsNotFound(err) {
		return nil
	}
	return err
}

// isOrphaned reports whether a token Secret's service account was deleted, according to the API server. A Secret without
// the account UID annotation is never orphaned, because its account may not have been created yet.
func (c *controller) isOrphaned(ctx context.Context, s *v1.Secret) (bool, error) {
	name, uid := s.Annotations[v1.ServiceAccountNameKey], s.Annotations[v1.ServiceAccountUIDKey]
	if account, err := c.accounts.ServiceAccounts(s.Namespace).Get(name); name == "" || uid == "" || err == nil && uid == string(account.UID) {
		return false, nil
	}
	account, err := c.client.CoreV1().ServiceAccounts(s.Namespace).Get(ctx, name, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return true, nil
	}
	return err == nil && uid != string(account.UID), err
}
