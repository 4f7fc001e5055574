package token

import (
	"github.com/golang-jwt/jwt/v5"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
)

// claims holds the JWT claims of a service account token. The claim names must match upstream's, because other software
// reads them.
type claims struct {
	jwt.RegisteredClaims
	Kubernetes *boundObjects `json:"kubernetes.io,omitempty"`

	// Claims of legacy tokens, which are stored in Secrets and never expire.
	LegacyAccount    string    `json:"kubernetes.io/serviceaccount/service-account.name,omitempty"`
	LegacyAccountUID types.UID `json:"kubernetes.io/serviceaccount/service-account.uid,omitempty"`
	LegacySecret     string    `json:"kubernetes.io/serviceaccount/secret.name,omitempty"`
	LegacyNamespace  string    `json:"kubernetes.io/serviceaccount/namespace,omitempty"`
}

// boundObjects names the objects whose deletion invalidates a token.
type boundObjects struct {
	Namespace string           `json:"namespace,omitempty"`
	Account   objectRef        `json:"serviceaccount,omitzero"`
	Pod       *objectRef       `json:"pod,omitempty"`
	Secret    *objectRef       `json:"secret,omitempty"`
	Node      *objectRef       `json:"node,omitempty"`
	WarnAfter *jwt.NumericDate `json:"warnafter,omitempty"`
}

type objectRef struct {
	Name string    `json:"name,omitempty"`
	UID  types.UID `json:"uid,omitempty"`
}

const legacyIssuer = "kubernetes/serviceaccount"

// legacyClaims returns the claims of the token in a Secret of type
// service-account-token.
func legacyClaims(account *corev1.ServiceAccount, secret *corev1.Secret) *claims {
	return &claims{
		RegisteredClaims: jwt.RegisteredClaims{Issuer: legacyIssuer, Subject: subject(account)},
		LegacyAccount:    account.Name, LegacyAccountUID: account.UID,
		LegacySecret: secret.Name, LegacyNamespace: account.Namespace,
	}
}

func subject(account *corev1.ServiceAccount) string {
	return "system:serviceaccount:" + account.Namespace + ":" + account.Name
}
