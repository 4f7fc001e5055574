package admit

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apiserver/pkg/admission"

	"github.com/proa-project/proa/internal/kube/identity"
)

// TokenSecrets provides the data that ServiceAccountToken writes into Secrets.
type TokenSecrets struct {
	Account func(ctx context.Context, namespace, name string) (*corev1.ServiceAccount, error)
	Sign    func(*corev1.ServiceAccount, *corev1.Secret) (string, error)
	CA      func() []byte // returns the CA bundle for verifying the API server
}

// ServiceAccountToken fills in the missing token of a kubernetes.io/service-account-token Secret, but only when the
// in-process token controller updates the Secret. If it did so for every client, a user who may create but not read
// Secrets would see the token in the response.
func ServiceAccountToken(t TokenSecrets) admission.Interface {
	return Plugin[*corev1.Secret]{Resource: schema.GroupResource{Resource: "secrets"}, Operations: onUpdate, Mutate: t.fill}
}

func (t TokenSecrets) fill(ctx context.Context, r Request[*corev1.Secret]) error {
	if !identity.IsBuiltIn(r.GetUserInfo()) {
		return nil
	}
	s := r.Object
	name := s.Annotations[corev1.ServiceAccountNameKey]
	if s.Type != corev1.SecretTypeServiceAccountToken || name == "" || len(s.Data[corev1.ServiceAccountTokenKey]) > 0 {
		return nil
	}
	account, err := t.Account(ctx, r.GetNamespace(), name)
	if apierrors.IsNotFound(err) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("look up service account %s/%s for a token Secret: %w", r.GetNamespace(), name, err)
	}
	if uid := s.Annotations[corev1.ServiceAccountUIDKey]; uid != "" && uid != string(account.UID) {
		return nil // the Secret belongs to a deleted account with the same name
	}
	signed, err := t.Sign(account, s)
	if err != nil {
		return err
	}
	if s.Data == nil {
		s.Data = map[string][]byte{}
	}
	s.Annotations[corev1.ServiceAccountUIDKey] = string(account.UID)
	s.Data[corev1.ServiceAccountTokenKey] = []byte(signed)
	s.Data[corev1.ServiceAccountNamespaceKey] = []byte(r.GetNamespace())
	s.Data[corev1.ServiceAccountRootCAKey] = t.CA()
	return nil
}
