// Package accounttoken deletes the token Secrets of deleted service accounts, and writes those again that have no token yet:
// the API server puts it in once their service account exists. It does not cache Secrets. It lists them when a service
// account is created or deleted, and once at the start.
package accounttoken

import (
	"context"
	"errors"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	listers "k8s.io/client-go/listers/core/v1"
	"k8s.io/utils/ptr"

	"github.com/proa-project/proa/internal/controlplane/controllers/reconcile"
	"github.com/proa-project/proa/internal/kube/informer"
)

// allNamespaces is the key that checks all namespaces at the start. All other keys are namespaces.
const allNamespaces = "*"

type controller struct {
	client   kubernetes.Interface
	accounts listers.ServiceAccountLister
}

// New returns a controller that watches service accounts.
func New(client kubernetes.Interface, factory informer.Factory) (*reconcile.Loop, error) {
	accounts := informer.ServiceAccounts(factory)
	c := &controller{client: client, accounts: accounts.Lister()}
	loop := reconcile.New("accounttoken", 1, c.reconcile)
	loop.Add(allNamespaces)
	began := time.Now().Add(-time.Second) // what is older is covered by allNamespaces; the API's times are whole seconds
	return loop, loop.WatchChanges(accounts.Informer(), func(old, current any) []string {
		before, was := old.(*v1.ServiceAccount)
		now, is := current.(*v1.ServiceAccount)
		switch {
		case was && !is:
			return []string{before.Namespace}
		case is && !was && now.CreationTimestamp.After(began):
			return []string{now.Namespace}
		}
		return nil
	})
}

func (c *controller) reconcile(ctx context.Context, key string) error {
	namespace := strings.TrimPrefix(key, allNamespaces)
	secrets, err := c.client.CoreV1().Secrets(namespace).List(ctx, metav1.ListOptions{FieldSelector: "type=" + string(v1.SecretTypeServiceAccountToken)})
	if err != nil {
		return err
	}
	var failed []error
	for i := range secrets.Items {
		s := &secrets.Items[i]
		lost, err := c.isOrphaned(ctx, s)
		switch {
		case err != nil:
		case lost:
			err = c.client.CoreV1().Secrets(s.Namespace).Delete(ctx, s.Name, metav1.DeleteOptions{Preconditions: metav1.NewUIDPreconditions(string(s.UID))})
		case len(s.Data[v1.ServiceAccountTokenKey]) == 0 && !ptr.Deref(s.Immutable, false):
			_, err = c.client.CoreV1().Secrets(s.Namespace).Update(ctx, s, metav1.UpdateOptions{})
		}
		if err != nil && !apierrors.IsNotFound(err) {
			failed = append(failed, err)
		}
	}
	return errors.Join(failed...)
}

// isOrphaned reports whether the service account of a token was deleted, according to the API server. A Secret without the
// account's UID has no token yet, and may be older than its account.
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
