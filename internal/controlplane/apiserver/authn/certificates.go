package authn

import (
	"crypto/sha256"
	"crypto/x509"
	"net/http"
	"time"

	"k8s.io/apimachinery/pkg/util/cache"
	"k8s.io/apiserver/pkg/authentication/authenticator"
)

const (
	// certificateCacheTime is how long a verified client certificate is accepted without another check. Each check also
	// counts for the metric of the certificates' expiry, whose alerts look at the last five minutes.
	certificateCacheTime = time.Minute
	// certificateCacheSize is the most certificates that are remembered.
	certificateCacheSize = 4096
)

// rememberedCertificates authenticates a request by its client certificate, whose chain it verifies once a minute and not
// for every request. The holder has proved the possession of the key when the connection was made.
type rememberedCertificates struct {
	authenticator.Request
	known *cache.LRUExpireCache
}

func rememberCertificates(a authenticator.Request) authenticator.Request {
	return rememberedCertificates{a, cache.NewLRUExpireCache(certificateCacheSize)}
}

func (r rememberedCertificates) AuthenticateRequest(req *http.Request) (*authenticator.Response, bool, error) {
	if req.TLS == nil || len(req.TLS.PeerCertificates) == 0 {
		return nil, false, nil
	}
	chain := fingerprint(req.TLS.PeerCertificates)
	if response, ok := r.known.Get(chain); ok {
		return response.(*authenticator.Response), true, nil
	}
	response, ok, err := r.Request.AuthenticateRequest(req)
	if ok && err == nil {
		r.known.Add(chain, response, min(certificateCacheTime, validity(req.TLS.PeerCertificates)))
	}
	return response, ok, err
}

// fingerprint of all that the client presented.
func fingerprint(certificates []*x509.Certificate) [sha256.Size]byte {
	h := sha256.New()
	for _, c := range certificates {
		h.Write(c.Raw) // DER has its own length in front
	}
	return [sha256.Size]byte(h.Sum(nil))
}

// validity is the time until the first of the certificates expires.
func validity(certificates []*x509.Certificate) time.Duration {
	left := time.Until(certificates[0].NotAfter)
	for _, c := range certificates[1:] {
		left = min(left, time.Until(c.NotAfter))
	}
	return left
}

// withUserHeader passes on requests that name a user in a header, as those of front proxies do, and has no opinion on others.
// Without it the certificate of every client would be held against the authority of the proxies first.
type withUserHeader struct{ authenticator.Request }

func (n withUserHeader) AuthenticateRequest(req *http.Request) (*authenticator.Response, bool, error) {
	for _, header := range UserHeaders {
		if req.Header.Get(header) != "" {
			return n.Request.AuthenticateRequest(req)
		}
	}
	return nil, false, nil
}
