package proatest

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"io/fs"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// WebhookServer describes the server on which the test must serve its webhooks. Its fields match controller-runtime's
// webhook.Options.
type WebhookServer struct {
	Host    string
	Port    int
	CertDir string // contains tls.crt and tls.key
}

// Webhooks applies only those manifests that configure admission or conversion webhooks. It replaces each Service
// reference with the URL of a server on this host, whose certificate the API server trusts. The test must run that
// server.
func (c *Cluster) Webhooks(fsys fs.FS) WebhookServer {
	c.t.Helper()
	server, err := c.webhooks(fsys)
	if err != nil {
		c.t.Fatalf("proatest: webhooks: %v", err)
	}
	return server
}

func (c *Cluster) webhooks(fsys fs.FS) (WebhookServer, error) {
	s := WebhookServer{Host: "127.0.0.1", CertDir: c.t.TempDir()}
	objects, err := readManifests(fsys)
	if err != nil {
		return s, err
	}
	listener, err := net.Listen("tcp", net.JoinHostPort(s.Host, "0"))
	if err != nil {
		return s, err
	}
	s.Port = listener.Addr().(*net.TCPAddr).Port
	if err := listener.Close(); err != nil {
		return s, err
	}
	if err := c.exposePort(s.Port); err != nil {
		return s, err
	}
	ca, err := writeCertificate(s.CertDir, s.Host)
	if err != nil {
		return s, err
	}
	var found []*unstructured.Unstructured
	for _, o := range objects {
		if s.redirect(o.Object, base64.StdEncoding.EncodeToString(ca)) {
			found = append(found, o)
		}
	}
	if len(found) == 0 {
		return s, fmt.Errorf("no manifest has a clientConfig")
	}
	return s, c.apply(found)
}

// redirect replaces the service in every clientConfig under value with the server's URL, and reports whether it found
// any.
func (s WebhookServer) redirect(value any, ca string) (found bool) {
	switch v := value.(type) {
	case []any:
		for _, item := range v {
			found = s.redirect(item, ca) || found
		}
	case map[string]any:
		for key, item := range v {
			if key == "openAPIV3Schema" { // skip CRD schemas, which may define an unrelated clientConfig property
				continue
			}
			config, isMap := item.(map[string]any)
			if key != "clientConfig" || !isMap {
				found = s.redirect(item, ca) || found
				continue
			}
			path, _, _ := unstructured.NestedString(config, "service", "path")
			v[key] = map[string]any{"url": "https://" + net.JoinHostPort(s.Host, strconv.Itoa(s.Port)) + path, "caBundle": ca}
			found = true
		}
	}
	return found
}

// writeCertificate writes a self-signed certificate for the host, and returns it as PEM.
func writeCertificate(dir, host string) ([]byte, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(time.Now().UnixNano()), Subject: pkix.Name{CommonName: "proatest"},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(24 * time.Hour),
		IPAddresses: []net.IP{net.ParseIP(host)}, DNSNames: []string{"localhost"},
		KeyUsage: x509.KeyUsageDigitalSignature | x509.KeyUsageCertSign, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
		IsCA: true, BasicConstraintsValid: true,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, err
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, err
	}
	cert := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
	if err := os.WriteFile(filepath.Join(dir, "tls.crt"), cert, 0o644); err != nil {
		return nil, err
	}
	return cert, os.WriteFile(filepath.Join(dir, "tls.key"), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}), 0o600)
}
