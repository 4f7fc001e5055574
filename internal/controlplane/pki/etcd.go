package pki

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"os"
	"path/filepath"

	"github.com/proa-project/proa/internal/sys/atomicfile"
)

// EtcdServerName is the DNS name in the certificates of etcd's members.
const EtcdServerName = "etcd"

// EtcdFiles are the TLS files with which etcd members authenticate each other. They use a dedicated CA, because any
// certificate it signs grants write access to all cluster state.
type EtcdFiles struct{ CA, Cert, Key string }

// OpenEtcd returns this member's TLS files. It uses the CA in dir, where high-availability clusters persist it. A
// single-server cluster has none there: its CA is created in run, which a reboot clears, and KeepEtcd persists it when
// another server is about to join.
func OpenEtcd(dir, run string) (EtcdFiles, error) {
	if _, err := os.Stat(filepath.Join(dir, etcdCA+".key")); err != nil {
		dir = run
	}
	authority, err := open(dir, etcdCA, "proa-etcd-ca")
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
	files := EtcdFiles{CA: filepath.Join(dir, etcdCA+".crt"), Cert: filepath.Join(run, "etcd-peer.crt"), Key: filepath.Join(run, "etcd-peer.key")}
	if err := os.MkdirAll(run, 0o700); err != nil {
		return files, err
	}
	if err := atomicfile.Write(files.Key, key, 0o600); err != nil {
		return files, err
	}
	return files, atomicfile.Write(files.Cert, cert, 0o600)
}

const etcdCA = "etcd-ca"

// KeepEtcd copies the etcd CA from run to dir, unless dir already has it.
func KeepEtcd(dir, run string) error {
	if _, err := os.Stat(filepath.Join(dir, etcdCA+".key")); err == nil {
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
	ca, err := ParsePEM(data)
	if err != nil {
		return nil, err
	}
	return &tls.Config{
		Certificates: []tls.Certificate{pair}, RootCAs: Pool(ca), ClientCAs: Pool(ca), ClientAuth: tls.RequireAndVerifyClientCert,
		ServerName: EtcdServerName, MinVersion: tls.VersionTLS12,
	}, nil
}
