package pki

import (
	"crypto/x509"
	"net"
	"net/netip"
	"testing"
)

func TestNodeServingCACannotVouchForTheAPIServer(t *testing.T) {
	root, err := Open(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	ca, err := root.NodeServingCA([]netip.Prefix{netip.MustParsePrefix("10.43.0.0/16"), netip.MustParsePrefix("fd43::/108")})
	if err != nil {
		t.Fatal(err)
	}
	verify := func(template *x509.Certificate, host string, usage x509.ExtKeyUsage) error {
		template.ExtKeyUsage = []x509.ExtKeyUsage{usage}
		issued, err := ca.issue(template)
		if err != nil {
			t.Fatal(err)
		}
		leaf, err := x509.ParseCertificate(issued.Certificate[0])
		if err != nil {
			t.Fatal(err)
		}
		_, err = leaf.Verify(x509.VerifyOptions{Roots: root.Pool(), Intermediates: ca.Pool(), DNSName: host, KeyUsages: template.ExtKeyUsage})
		return err
	}
	for host, valid := range map[string]bool{
		"worker": true, "kubernetes-1": true, "worker.local": true, "10.42.1.1": true, "fd42::1": true,
		"kubernetes": false, "kubernetes.default": false, "kubernetes.default.svc": false, "hook.ns.svc.cluster.local": false, "localhost": false,
		"10.43.0.1": false, "fd43::1": false, "127.0.0.1": false, "::1": false,
	} {
		template := &x509.Certificate{DNSNames: []string{host}}
		if ip := net.ParseIP(host); ip != nil {
			template = &x509.Certificate{IPAddresses: []net.IP{ip}}
		} else if IsReservedName(host) == valid {
			t.Errorf("IsReservedName(%q) = %v", host, valid)
		}
		if err := verify(template, host, x509.ExtKeyUsageServerAuth); (err == nil) != valid {
			t.Errorf("%s: %v, want valid: %v", host, err, valid)
		}
	}
	if verify(&x509.Certificate{}, "", x509.ExtKeyUsageClientAuth) == nil {
		t.Error("a client certificate of the node serving CA is valid")
	}
}
