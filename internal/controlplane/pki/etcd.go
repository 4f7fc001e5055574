package pki

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"

	"github.com/proa-project/proa/internal/sys/atomicfile"
)

// EtcdServerName is the DNS name in the certificates of etcd's members.
const EtcdServerName = "etcd"

// EtcdFiles are the TLS files with which etcd members authenticate each other. They use a dedicated CA, because any
// certificate it signs grants write access to all cluster state.
type EtcdFiles struct{ CA, Cert, Key string }

// OpenEtcd returns this member's TLS files. High-availability clusters persist the etcd CA in dir. A single-server cluster instead
// creates the CA in the run directory, which a reboot clears; KeepEtcd persists that CA when another server is about to join.
//
// Calling OpenEtcd again rewrites the files with the CAs for the current stage of a key rotation.
func OpenEtcd(dir, run string) (EtcdFiles, error) {
	authority, trusted, err := etcdAuthority(dir, run)
	if err != nil {
		return EtcdFiles{}, err
	}
	c, err := authority.issue(&x509.Certificate{
		Subject: pkix.Name{CommonName: "proa-etcd"}, DNSNames: []string{EtcdServerName}, NotAfter: authority.cert.NotAfter,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	})
	if err != nil {
		return EtcdFiles{}, err
	}
	cert, key, err := PEM(c)
	if err != nil {
		return EtcdFiles{}, err
	}
	// Store the certificate and its key in one file, so that both are replaced atomically.
	pair := filepath.Join(run, "etcd-peer.pem")
	files := EtcdFiles{CA: filepath.Join(run, "etcd-trusted.crt"), Cert: pair, Key: pair}
	if err := os.MkdirAll(run, 0o700); err != nil {
		return files, err
	}
	if err := atomicfile.Write(files.CA, trusted, 0o600); err != nil {
		return files, err
	}
	return files, atomicfile.Write(pair, append(cert, key...), 0o600)
}

// etcdAuthority returns the signing CA, and all trusted CAs in PEM.
func etcdAuthority(dir, run string) (*Authority, []byte, error) {
	if k, err := readKeyring(dir); err == nil && k.Signing.Etcd != nil {
		return k.Signing.Etcd, k.etcdCAs(), nil
	}
	if !hasEtcdCA(dir) {
		dir = run
	}
	authority, err := open(dir, etcdCA, etcdCAName)
	if err != nil {
		return nil, nil, err
	}
	return authority, authority.CertPEM(), nil
}

func hasEtcdCA(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, etcdCA+".key"))
	return err == nil
}

// WithEtcd returns k with the etcd CA from dir added, so that the next rotation also replaces that CA. It returns k unchanged
// during a rotation or if dir has no etcd CA.
func (k Keyring) WithEtcd(dir string) (_ Keyring, err error) {
	if k.Stage() == Stable && k.Signing.Etcd == nil && hasEtcdCA(dir) {
		k.Signing.Etcd, err = open(dir, etcdCA, etcdCAName)
	}
	return k, err
}

const etcdCA, etcdCAName = "etcd-ca", "proa-etcd-ca"

// KeepEtcd persists the etcd CA by copying it from the run directory to dir, unless dir already has an etcd CA.
func KeepEtcd(dir, run string) error {
	if hasEtcdCA(dir) {
		return nil
	}
	for _, extension := range []string{".crt", ".key"} { // write the key last: its presence implies that both files exist
		data, err := os.ReadFile(filepath.Join(run, etcdCA+extension))
		if err != nil {
			return err
		}
		if err := atomicfile.Write(filepath.Join(dir, etcdCA+extension), data, 0o600); err != nil {
			return err
		}
	}
	return nil
}

// TLS returns the configuration for both ends of a connection between members.
func (f EtcdFiles) TLS() (*tls.Config, error) {
	pair, err := tls.LoadX509KeyPair(f.Cert, f.Key)
	if err != nil {
		return nil, err
	}
	data, err := os.ReadFile(f.CA)
	if err != nil {
		return nil, err
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(data) {
		return nil, fmt.Errorf("%s holds no PEM certificate", f.CA)
	}
	return &tls.Config{
		Certificates: []tls.Certificate{pair}, RootCAs: pool, ClientCAs: pool, ClientAuth: tls.RequireAndVerifyClientCert,
		ServerName: EtcdServerName, MinVersion: tls.VersionTLS12,
	}, nil
}

// ReloadingTLS returns a function that reloads the TLS configuration from the files on each call. If loading fails, the function
// returns the last good configuration.
func (f EtcdFiles) ReloadingTLS() (func() *tls.Config, error) {
	first, err := f.TLS()
	var last atomic.Pointer[tls.Config]
	last.Store(first)
	return func() *tls.Config {
		if c, err := f.TLS(); err == nil {
			last.Store(c)
		}
		return last.Load().Clone()
	}, err
}
