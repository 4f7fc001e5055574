package apiserver

import (
	"crypto/tls"
	"fmt"
	"sync"

	"k8s.io/apiserver/pkg/server/dynamiccertificates"
)

// servingCert is the server's certificate, which can be replaced while the server runs.
type servingCert struct {
	mu        sync.Mutex
	cert, key []byte // PEM
	listeners []dynamiccertificates.Listener
}

var _ dynamiccertificates.CertKeyContentProvider = (*servingCert)(nil)

// SetServingCert replaces the server's certificate and key (PEM). New connections use the new certificate; existing
// ones are unaffected.
func (s *Server) SetServingCert(cert, key []byte) error {
	if _, err := tls.X509KeyPair(cert, key); err != nil {
		return fmt.Errorf("serving certificate: %w", err)
	}
	s.serving.set(cert, key)
	return nil
}

func (c *servingCert) set(cert, key []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.cert, c.key = cert, key
	for _, l := range c.listeners {
		l.Enqueue()
	}
}

// Name identifies the certificate in logs.
func (c *servingCert) Name() string { return "serving" }

// CurrentCertKeyContent returns the certificate and the key.
func (c *servingCert) CurrentCertKeyContent() (cert, key []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.cert, c.key
}

// AddListener adds a listener that is notified of a new certificate.
func (c *servingCert) AddListener(l dynamiccertificates.Listener) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.listeners = append(c.listeners, l)
}
