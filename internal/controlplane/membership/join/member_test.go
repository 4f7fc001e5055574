package join

import (
	"strings"
	"testing"

	"k8s.io/client-go/util/cert"
)

func TestReachable(t *testing.T) {
	a := newTestCA(t)
	ca, err := cert.EncodeCertificates(a.Certificate())
	if err != nil {
		t.Fatal(err)
	}
	cas, err := parseAuthorities(ca)
	if err != nil {
		t.Fatal(err)
	}
	closedListener := listen(t)
	closedListener.Close()
	for at, reachable := range map[string]bool{server(t, a, []string{ServerName}).Host: true, closedListener.Addr().String(): false} {
		m := &Member{config: Config{Server: "https://" + at}, servers: openServers(t.TempDir(), at)}
		m.cas.Store(cas)
		err := m.Reachable(t.Context())
		if (err == nil) != reachable {
			t.Errorf("%s: %v, want reachable %v", at, err, reachable)
		}
		if err != nil && !strings.Contains(err.Error(), at) {
			t.Errorf("%v does not name %s", err, at)
		}
	}
}
