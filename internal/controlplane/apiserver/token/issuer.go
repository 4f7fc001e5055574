package token

import (
	"crypto"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync/atomic"

	"github.com/golang-jwt/jwt/v5"
	corev1 "k8s.io/api/core/v1"
)

// Issuer signs tokens with the cluster's keys.
type Issuer struct {
	URL       string   // value of the "iss" claim
	Audiences []string // the API server's audiences
	keys      atomic.Pointer[keySet]
}

type keySet struct {
	all  []key // the first key is the signing key
	jwks []map[string]string
}

// NewIssuer returns an issuer that signs with the first key and accepts signatures from any of the keys.
func NewIssuer(url string, audiences []string, signers []crypto.Signer) (*Issuer, error) {
	i := &Issuer{URL: url, Audiences: audiences}
	return i, i.SetKeys(signers)
}

// SetKeys replaces the issuer's keys.
func (i *Issuer) SetKeys(signers []crypto.Signer) error {
	if len(signers) == 0 {
		return errors.New("no service-account key")
	}
	var set keySet
	for _, s := range signers {
		k, err := newKey(s)
		if err != nil {
			return err
		}
		jwk, err := k.jwk()
		if err != nil {
			return err
		}
		set.all, set.jwks = append(set.all, k), append(set.jwks, jwk)
	}
	i.keys.Store(&set)
	return nil
}

func (i *Issuer) sign(c *claims) (string, error) {
	k := i.keys.Load().all[0]
	t := jwt.NewWithClaims(k.method, c)
	t.Header["kid"] = k.id
	signed, err := t.SignedString(k.signer)
	if err != nil {
		return "", fmt.Errorf("sign token: %w", err)
	}
	return signed, nil
}

// Legacy returns the token for a Secret of type kubernetes.io/service-account-token.
func (i *Issuer) Legacy(account *corev1.ServiceAccount, secret *corev1.Secret) (string, error) {
	return i.sign(legacyClaims(account, secret))
}

// HasSigned reports whether a token has the signature of one of the issuer's keys.
func (i *Issuer) HasSigned(token string) bool {
	_, err := jwt.Parse(token, i.key, jwt.WithoutClaimsValidation())
	return err == nil
}

// key returns the public key that matches the token's "kid" header.
func (i *Issuer) key(t *jwt.Token) (any, error) {
	id, _ := t.Header["kid"].(string)
	for _, k := range i.keys.Load().all {
		if id == k.id && t.Method.Alg() == k.method.Alg() {
			return k.public, nil
		}
	}
	return nil, errUnknownKey
}

// Paths of the OpenID discovery documents, with which relying parties verify tokens.
const (
	ConfigurationPath = "/.well-known/openid-configuration"
	KeysPath          = "/openid/v1/jwks"
)

// Configuration returns the handler for the OpenID discovery document. The argument is the URL of the public keys.
func (i *Issuer) Configuration(keysURL string) http.Handler {
	return document("application/json", func() any {
		var algorithms []string
		for _, k := range i.keys.Load().all {
			algorithms = append(algorithms, k.method.Alg())
		}
		slices.Sort(algorithms)
		return map[string]any{
			"issuer":                                i.URL,
			"jwks_uri":                              keysURL,
			"response_types_supported":              []string{"id_token"},
			"subject_types_supported":               []string{"public"},
			"id_token_signing_alg_values_supported": slices.Compact(algorithms),
		}
	})
}

// Keys returns a handler that serves the public keys as a JSON Web Key Set (JWKS).
func (i *Issuer) Keys() http.Handler {
	return document("application/jwk-set+json", func() any { return map[string]any{"keys": i.keys.Load().jwks} })
}

func document(contentType string, content func() any) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		body, _ := json.Marshal(content()) // cannot fail: the content has only strings
		w.Header().Set("Content-Type", contentType)
		w.Header().Set("Cache-Control", "public, max-age=3600")
		_, _ = w.Write(body)
	})
}
