package httpapi

import (
	"context"
	"crypto/sha256"
	"crypto/x509"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	authenticationv1 "k8s.io/api/authentication/v1"
	authorizationv1 "k8s.io/api/authorization/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/cache"
	"k8s.io/client-go/kubernetes"
)

// User identifies the authenticated sender of a request.
type User struct {
	Name, UID string
	Groups    []string
	Extra     map[string][]string
}

// Attributes describe a request for authorization, as an access to a subresource of the node.
type Attributes struct {
	Verb, Node, Subresource string
}

// Authenticate returns the user who sends a request, or nil if the request has no valid credentials.
type Authenticate func(*http.Request) (*User, error)

// Authorize decides whether the user may make the request; reason explains a denial.
type Authorize func(context.Context, User, Attributes) (allowed bool, reason string, err error)

// authorizeRequest reports whether the request is allowed. If not, it writes the error response.
func (s *Server) authorizeRequest(w http.ResponseWriter, r *http.Request) bool {
	user, err := s.user(r)
	if err != nil { // the API server may be restarting, which says nothing about the credentials
		s.cfg.Log.Warn("Failed to authenticate a client", "err", err)
		w.Header().Set("Retry-After", "1")
		http.Error(w, "The API server did not review the token", http.StatusServiceUnavailable)
		return false
	}
	if user == nil {
		http.Error(w, "Unauthorized", http.StatusUnauthorized)
		return false
	}
	verb, subresources := attributes(r)
	for _, subresource := range subresources {
		allowed, _, err := s.cfg.Authorize(r.Context(), *user, Attributes{Verb: verb, Node: s.cfg.NodeName, Subresource: subresource})
		if err != nil {
			http.Error(w, fmt.Sprintf("Authorization error (user=%s, verb=%s, resource=nodes, subresource=%s)", user.Name, verb, subresource), http.StatusInternalServerError)
			return false
		}
		if allowed {
			return true
		}
	}
	http.Error(w, fmt.Sprintf("Forbidden (user=%s, verb=%s, resource=nodes, subresource(s)=%v)", user.Name, verb, subresources), http.StatusForbidden)
	return false
}

// user returns the user named in the verified client certificate, falling back to Config.Authenticate.
func (s *Server) user(r *http.Request) (*User, error) {
	if r.TLS != nil && len(r.TLS.VerifiedChains) > 0 {
		cert := r.TLS.VerifiedChains[0][0]
		// Recheck the expiry after the TLS handshake, because a connection can outlive its certificate.
		if cert.Subject.CommonName != "" && time.Now().Before(cert.NotAfter) && slices.ContainsFunc(r.TLS.VerifiedChains, s.isTrusted) {
			return &User{Name: cert.Subject.CommonName, Groups: append(slices.Clone(cert.Subject.Organization), "system:authenticated")}, nil
		}
	}
	if s.cfg.Authenticate == nil {
		return nil, nil
	}
	return s.cfg.Authenticate(r)
}

// isTrusted reports whether the root of a verified chain is still a client CA. A key rotation may have retired it.
func (s *Server) isTrusted(chain []*x509.Certificate) bool {
	_, err := chain[len(chain)-1].Verify(x509.VerifyOptions{Roots: s.cfg.ClientCA(), KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny}})
	return err == nil
}

// attributes returns the verb of a request and the node subresources that authorize it. Access to any one of them
// suffices: the specific subresource, if there is one, or "proxy", which covers everything.
func attributes(r *http.Request) (verb string, subresources []string) {
	verb = map[string]string{"POST": "create", "GET": "get", "HEAD": "get", "PUT": "update", "PATCH": "patch", "DELETE": "delete"}[r.Method]
	first, _, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
	switch first {
	case "stats", "metrics", "checkpoint":
		return verb, []string{first}
	case "logs":
		return verb, []string{"log"}
	case "statusz":
		return verb, []string{first}
	case "flagz":
		return verb, []string{"configz"}
	case "pods", "runningpods":
		return verb, []string{"pods", "proxy"}
	case "healthz", "configz":
		return verb, []string{first, "proxy"}
	}
	return verb, []string{"proxy"}
}

// Cache TTLs of the API server's review responses, as in the upstream kubelet.
const (
	allowedFor       = 5 * time.Minute
	deniedFor        = 30 * time.Second
	authenticatedFor = 2 * time.Minute
	maxReviews       = 1000
)

// TokenReviews returns an authenticator that validates bearer tokens with the TokenReview API.
func TokenReviews(client kubernetes.Interface) Authenticate {
	known := newReviewCache[*User]()
	return func(r *http.Request) (*User, error) {
		token, ok := strings.CutPrefix(r.Header.Get("Authorization"), "Bearer ")
		if !ok || token == "" {
			return nil, nil
		}
		if user, hit := known.get(token); hit {
			return user, nil
		}
		review := &authenticationv1.TokenReview{Spec: authenticationv1.TokenReviewSpec{Token: token}}
		resp, err := client.AuthenticationV1().TokenReviews().Create(r.Context(), review, metav1.CreateOptions{})
		if err != nil {
			return nil, fmt.Errorf("review token: %w", err)
		}
		var user *User
		if resp.Status.Authenticated {
			u := resp.Status.User
			user = &User{Name: u.Username, UID: u.UID, Groups: u.Groups, Extra: map[string][]string{}}
			for key, values := range u.Extra {
				user.Extra[key] = values
			}
		}
		known.put(token, user, authenticatedFor)
		return user, nil
	}
}

// AlwaysAllow is the authorizer that allows every request of an authenticated user.
func AlwaysAllow(context.Context, User, Attributes) (bool, string, error) { return true, "", nil }

// SubjectAccessReviews returns an authorizer that uses the SubjectAccessReview API.
func SubjectAccessReviews(client kubernetes.Interface) Authorize {
	type resp struct {
		allowed bool
		reason  string
	}
	known := newReviewCache[resp]()
	return func(ctx context.Context, user User, a Attributes) (bool, string, error) {
		key := fmt.Sprintf("%q", []any{user, a})
		if have, hit := known.get(key); hit {
			return have.allowed, have.reason, nil
		}
		review := &authorizationv1.SubjectAccessReview{Spec: authorizationv1.SubjectAccessReviewSpec{
			User: user.Name, UID: user.UID, Groups: user.Groups, Extra: map[string]authorizationv1.ExtraValue{},
			ResourceAttributes: &authorizationv1.ResourceAttributes{Verb: a.Verb, Version: "v1", Resource: "nodes", Subresource: a.Subresource, Name: a.Node},
		}}
		for k, values := range user.Extra {
			review.Spec.Extra[k] = values
		}
		got, err := client.AuthorizationV1().SubjectAccessReviews().Create(ctx, review, metav1.CreateOptions{})
		if err != nil {
			return false, "", fmt.Errorf("review access: %w", err)
		}
		have, ttl := resp{got.Status.Allowed, got.Status.Reason}, deniedFor
		if have.allowed {
			ttl = allowedFor
		}
		known.put(key, have, ttl)
		return have.allowed, have.reason, nil
	}
}

// reviewCache caches API server responses until they expire. Keys are stored as hashes, because any client can send a
// megabyte-sized token, and valid tokens should not stay in memory.
type reviewCache[V any] struct{ items *cache.LRUExpireCache }

func newReviewCache[V any]() reviewCache[V] {
	return reviewCache[V]{cache.NewLRUExpireCache(maxReviews)}
}

func (a reviewCache[V]) get(key string) (V, bool) {
	item, _ := a.items.Get(sha256.Sum256([]byte(key)))
	value, hit := item.(V)
	return value, hit
}

func (a reviewCache[V]) put(key string, value V, ttl time.Duration) {
	a.items.Add(sha256.Sum256([]byte(key)), value, ttl)
}
