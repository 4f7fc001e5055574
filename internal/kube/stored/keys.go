package stored

import (
	"bytes"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
)

// RootCAName is the name of the ConfigMap with the cluster's CA, which each namespace has.
const RootCAName = "kube-root-ca.crt"

// Keys are those of the cluster that objects are written to.
type Keys struct {
	CA   []byte // PEM
	Sign func(*v1.ServiceAccount, *v1.Secret) (string, error)
	// HasSigned reports whether a token can stay. If it is nil, none can.
	HasSigned func(token string) bool
}

// Apply replaces the CA and the token that pods read when they start, and returns what it has replaced, or "". This cannot
// be left to the controllers, because pods may start before those have run.
func (k Keys) Apply(object runtime.Object) (replaced string, _ error) {
	const ca, token = "CA", "token"
	switch o := object.(type) {
	case *v1.ConfigMap:
		if o.Name == RootCAName && o.Data[v1.ServiceAccountRootCAKey] != string(k.CA) {
			o.Data = map[string]string{v1.ServiceAccountRootCAKey: string(k.CA)}
			return ca, nil
		}
	case *v1.Secret:
		account := metav1.ObjectMeta{
			Namespace: o.Namespace, Name: o.Annotations[v1.ServiceAccountNameKey], UID: types.UID(o.Annotations[v1.ServiceAccountUIDKey]),
		}
		if isIssued := account.UID != "" && o.Data != nil; o.Type != v1.SecretTypeServiceAccountToken || !isIssued {
			return "", nil
		}

		if !bytes.Equal(o.Data[v1.ServiceAccountRootCAKey], k.CA) {
			o.Data[v1.ServiceAccountRootCAKey] = k.CA
			replaced = ca
		}
		if k.HasSigned != nil && k.HasSigned(string(o.Data[v1.ServiceAccountTokenKey])) {
			return replaced, nil
		}
		signed, err := k.Sign(&v1.ServiceAccount{ObjectMeta: account}, o)
		o.Data[v1.ServiceAccountTokenKey] = []byte(signed)
		o.Data[v1.ServiceAccountNamespaceKey] = []byte(o.Namespace)
		return token, err
	}
	return "", nil
}
