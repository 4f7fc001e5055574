package httpapi

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/runtime/crifake"
)

func TestNodeLogsStayInTheLogDirectory(t *testing.T) {
	r := newRig(t, crifake.Program{})
	outside := t.TempDir()
	if err := errors.Join(
		os.WriteFile(filepath.Join(outside, "file"), []byte("outside"), 0o600),
		os.WriteFile(filepath.Join(r.nodeLogs, "file"), []byte("inside"), 0o600),
		os.Mkdir(filepath.Join(r.nodeLogs, "links"), 0o700),
		os.Symlink("../file", filepath.Join(r.nodeLogs, "links", "in")),
		os.Symlink(outside, filepath.Join(r.nodeLogs, "links", "out")),
		unix.Mkfifo(filepath.Join(r.nodeLogs, "fifo"), 0o600),
	); err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]string{"/logs/links/in": "inside", "/logs/links/": `href="in"`} {
		if code, body := r.get(path); code != http.StatusOK || !strings.Contains(body, want) {
			t.Errorf("%s: %d %s", path, code, body)
		}
	}
	for _, path := range []string{"/logs/links/out/file", "/logs/?query=/links/out/file", "/logs/fifo"} {
		if code, body := r.get(path); code != http.StatusNotFound {
			t.Errorf("%s: %d %s", path, code, body)
		}
	}
}

func TestNarrowPermissionsReachNoOtherRoute(t *testing.T) {
	r := newRig(t, crifake.Program{})
	r.denied["proxy"], r.denied["pods"] = true, true
	for _, prefix := range []string{"/stats/..", "/metrics/%2e%2e", "/logs%2f..", "/healthz/../", "/statusz/.."} {
		for _, route := range []string{"/pods", "/containerLogs/ns/p/c"} {
			if code, body := r.get(prefix + route); !slices.Contains([]int{http.StatusForbidden, http.StatusNotFound}, code) {
				t.Errorf("%s: %d %s", prefix+route, code, body)
			}
		}
	}
}

func TestCertificateNeedsANameAndMustStillBeValid(t *testing.T) {
	for name, cert := range map[string]*x509.Certificate{
		"expired since the handshake": {Subject: pkix.Name{CommonName: "alice"}, NotAfter: time.Now().Add(-time.Second)},
		"no common name":              {Subject: pkix.Name{Organization: []string{"team"}}, NotAfter: time.Now().Add(time.Hour)},
	} {
		request := &http.Request{TLS: &tls.ConnectionState{VerifiedChains: [][]*x509.Certificate{{cert}}}}
		if user, err := new(Server).user(request); user != nil || err != nil {
			t.Errorf("%s: got %+v, %v", name, user, err)
		}
	}
}

func TestHugeSinceSecondsMeansTheWholeLog(t *testing.T) {
	now := time.Now()
	opts, _, err := logOptions(url.Values{"sinceSeconds": {"9999999999"}}, now)
	if err != nil || opts.Since.After(now.AddDate(-50, 0, 0)) {
		t.Errorf("since %v, %v", opts.Since, err)
	}
}
