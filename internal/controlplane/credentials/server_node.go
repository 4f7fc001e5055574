package credentials

import (
	"crypto/tls"
	"crypto/x509"
	"time"
)

// ServerNode provides the credentials of the node that runs in a server's process.
type ServerNode struct{ *Set }

// ServingCert returns the certificate of the node's HTTPS server.
func (n ServerNode) ServingCert() (*tls.Certificate, error) { return &n.Current().NodeServing, nil }

// Pool returns the trusted cluster CAs.
func (n ServerNode) Pool() *x509.CertPool { return n.Current().Pool }

// Expires returns the zero time, because the node calls the API in process and has no client certificate.
func (ServerNode) Expires() time.Time { return time.Time{} }

// NetworkID returns the identifier of the cluster's tunnel network.
func (n ServerNode) NetworkID() uint32 { return n.Keyring().Network }
