package images

import (
	"crypto/x509"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// caBundles and caDirs are the locations of system CAs on Linux distributions, as in crypto/x509.
var (
	caBundles = []string{
		"/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/ca-bundle.pem",
		"/etc/pki/tls/cacert.pem", "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", "/etc/ssl/cert.pem",
	}
	caDirs = []string{"/etc/ssl/certs", "/etc/pki/tls/certs"}
)

// hostRoots reads the CAs that the host trusts now. x509.SystemCertPool reads them once per process, so a new CA would
// need a restart.
func hostRoots() *x509.CertPool {
	bundles, dirs := caBundles, caDirs
	if file := os.Getenv("SSL_CERT_FILE"); file != "" {
		bundles = []string{file}
	}
	if list := os.Getenv("SSL_CERT_DIR"); list != "" {
		dirs = filepath.SplitList(list)
	}
	pool := x509.NewCertPool()
	for _, file := range bundles {
		if addRoots(pool, file) == nil {
			break
		}
	}
	for _, dir := range dirs {
		entries, _ := os.ReadDir(dir) // most distributions lack some of these directories
		for _, e := range entries {
			path := filepath.Join(dir, e.Name())
			if target, err := os.Readlink(path); err == nil && !strings.Contains(target, "/") {
				continue // skip links to other files in the same directory
			}
			_ = addRoots(pool, path) // not every file is a certificate
		}
	}
	return pool
}

func addRoots(pool *x509.CertPool, file string) error {
	pem, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	if !pool.AppendCertsFromPEM(pem) {
		return fmt.Errorf("%s contains no PEM certificate", file)
	}
	return nil
}
