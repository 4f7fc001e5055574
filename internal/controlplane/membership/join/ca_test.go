package join

import (
	"crypto/tls"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/proa-project/proa/internal/controlplane/pki"
)

// server presents a certificate of a for the given names, followed by the CA
// certificates of also.
func server(t *testing.T, a *pki.Authority, names []string, also ...*pki.Authority) *url.URL {
	t.Helper()
	c, err := a.Serving("server", names, []net.IP{net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	for _, other := range also {
		c.Certificate = append(c.Certificate, other.Certificate().Raw)
	}
	s := httptest.NewUnstartedServer(http.NotFoundHandler())
	s.Config.ErrorLog = nil
	s.TLS = &tls.Config{Certificates: []tls.Certificate{c}}
	s.StartTLS()
	t.Cleanup(s.Close)
	u, err := url.Parse(s.URL)
	if err != nil {
		t.Fatal(err)
	}
	return u
}

func newTestCA(t *testing.T) *pki.Authority {
	t.Helper()
	a, err := pki.Open(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	return a
}

// A server is trusted only if it presents the CA with the right hash and has a
// certificate of that CA.
func TestFetchCAVerifiesTheHash(t *testing.T) {
	ours, theirs := newTestCA(t), newTestCA(t)
	hash := pki.CertHash(ours.Certificate())
	right := []string{ServerName}
	got, err := fetchCA(t.Context(), server(t, ours, right, ours), hash)
	if err != nil || !got.Equal(ours.Certificate()) {
		t.Fatalf("got %v, %v", got, err)
	}
	for what, c := range map[string]struct {
		at      *url.URL
		wantErr string
	}{
		"another cluster's":        {server(t, theirs, right, theirs), "another cluster"},
		"one that shows no CA":     {server(t, ours, right), "another cluster"},
		"one that only shows ours": {server(t, theirs, right, ours), "unknown authority"},
		"a certificate for others": {server(t, ours, []string{"elsewhere"}, ours), "not kubernetes"},
	} {
		if _, err := fetchCA(t.Context(), c.at, hash); err == nil || !strings.Contains(err.Error(), c.wantErr) {
			t.Errorf("%s: %v, want %q", what, err, c.wantErr)
		}
	}
}

func TestFetchCANamesAMalformedHash(t *testing.T) {
	ca := newTestCA(t)
	hash, at := pki.CertHash(ca.Certificate()), server(t, ca, []string{ServerName}, ca)
	for _, wrong := range []string{hash[:len(hash)-2], hash + "\r", strings.ToUpper(hash), strings.TrimPrefix(hash, "sha256:")} {
		if _, err := fetchCA(t.Context(), at, wrong); err == nil || !strings.Contains(err.Error(), "64 lower-case hexadecimal digits") {
			t.Errorf("%q: %v", wrong, err)
		}
	}
}

func TestServersAreURLs(t *testing.T) {
	for _, wrong := range []string{"", "192.0.2.1:6443", "http://192.0.2.1:6443", "https://", "https://%"} {
		if _, err := parseServer(wrong); err == nil {
			t.Errorf("%q was taken", wrong)
		}
	}
	for in, want := range map[string]string{"https://192.0.2.1:6443": "192.0.2.1:6443", "https://host": "host:443"} {
		if u, err := parseServer(in); err != nil || hostPort(u) != want {
			t.Errorf("%q: %v, %v", in, u, err)
		}
	}
}

func TestTheFirstJoinNeedsTokenAndHash(t *testing.T) {
	_, err := Open(t.Context(), Config{Dir: t.TempDir(), Server: "https://127.0.0.1:1", Node: "n", Token: "abcdef.0123456789abcdef"})
	if err == nil || !strings.Contains(err.Error(), "--ca-hash") {
		t.Errorf("without a hash: %v", err)
	}
}
