package e2e

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/proa-project/proa/internal/controlplane/membership/join"
	"github.com/proa-project/proa/internal/controlplane/pki"
	"github.com/proa-project/proa/internal/sys/waittest"
	"github.com/proa-project/proa/test/lib/cluster"
	"github.com/proa-project/proa/test/lib/harness"
)

// outsideEtcd is an external etcd, built from the module that proa embeds, listening on a host address. It requires
// client certificates.
type outsideEtcd struct {
	url           string
	ca, cert, key string // paths of the client's TLS files
	tls           *tls.Config
}

func startEtcd(t *testing.T, at netip.Addr) *outsideEtcd {
	t.Helper()
	dir := t.TempDir()
	binary := filepath.Join(dir, "etcd")
	build := exec.Command("go", "build", "-ldflags=-s -w", "-o", binary, "go.etcd.io/etcd/server/v3")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("build etcd: %v\n%s", err, out)
	}
	ca, err := pki.Open(filepath.Join(dir, "pki"))
	if err != nil {
		t.Fatal(err)
	}
	e := &outsideEtcd{ca: filepath.Join(dir, "ca.crt"), cert: filepath.Join(dir, "client.crt"), key: filepath.Join(dir, "client.key")}
	serving, err := ca.Serving("etcd", nil, []net.IP{at.AsSlice()})
	if err != nil {
		t.Fatal(err)
	}
	client, err := ca.Client("proa")
	if err != nil {
		t.Fatal(err)
	}
	e.tls = &tls.Config{RootCAs: ca.Pool(), Certificates: []tls.Certificate{client}, MinVersion: tls.VersionTLS12}
	writePair(t, serving, filepath.Join(dir, "server.crt"), filepath.Join(dir, "server.key"))
	writePair(t, client, e.cert, e.key)
	if err := os.WriteFile(e.ca, ca.CertPEM(), 0o600); err != nil {
		t.Fatal(err)
	}
	e.url = "https://" + freeAddressAt(t, at)
	peer := "http://" + freeAddressAt(t, loopback)
	cmd := exec.Command(binary, "--data-dir", filepath.Join(dir, "data"), "--listen-client-urls", e.url, "--advertise-client-urls", e.url,
		"--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--initial-cluster", "default="+peer,
		"--client-cert-auth", "--trusted-ca-file", e.ca, "--cert-file", filepath.Join(dir, "server.crt"), "--key-file", filepath.Join(dir, "server.key"), "--log-level", "error")
	log, err := os.Create(filepath.Join(dir, "etcd.log"))
	if err != nil {
		t.Fatal(err)
	}
	cmd.Stdout, cmd.Stderr = log, log
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(cluster.Tail(log.Name(), 20))
		}
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		log.Close()
	})
	return e
}

func writePair(t *testing.T, c tls.Certificate, certFile, keyFile string) {
	t.Helper()
	cert, key, err := pki.PEM(c)
	if err != nil {
		t.Fatal(err)
	}
	for name, data := range map[string][]byte{certFile: cert, keyFile: key} {
		if err := os.WriteFile(name, data, 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

var loopback = netip.MustParseAddr("127.0.0.1")

func freeAddressAt(t *testing.T, at netip.Addr) string {
	t.Helper()
	return netip.AddrPortFrom(at, uint16(harness.Port(t))).String()
}

// keys returns the number of etcd keys with the prefix.
func (e *outsideEtcd) keys(t *testing.T, prefix string) int64 {
	t.Helper()
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{e.url}, TLS: e.tls})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	got, err := client.Get(ctx, prefix, clientv3.WithPrefix(), clientv3.WithCountOnly())
	if err != nil {
		t.Fatal(err)
	}
	return got.Count
}

func TestExternalEtcd(t *testing.T) {
	t.Parallel()
	e := startEtcd(t, loopback)
	c := newCluster(t)
	usual := c.Args
	nobody := append(usual[:len(usual):len(usual)], "--etcd-servers", e.url, "--etcd-cafile", e.ca)
	c.Args = append(nobody[:len(nobody):len(nobody)], "--etcd-certfile", e.cert, "--etcd-keyfile", e.key)
	s := onCluster(t, c)
	s.apply(busybox("kept", shell, ""))
	before := s.ready("kept")
	if n := e.keys(t, "/registry/pods/default/kept"); n != 1 {
		t.Errorf("etcd outside has %d keys of the pod", n)
	}
	if _, err := os.Stat(filepath.Join(c.Data, "etcd")); err == nil {
		t.Error("the embedded etcd runs as well")
	}
	// The data directory records the etcd settings, so that omitting the flags is harmless.
	killProa(t, c)
	c.Args = usual
	up(t, c)
	if after := s.ready("kept"); after.UID != before.UID || after.Status.ContainerStatuses[0].RestartCount != 0 {
		t.Errorf("another pod: %v", after.Status)
	}

	if err := c.Down(t.Context(), false); err != nil {
		t.Fatal(err)
	}
	c.Args = nobody
	if err := c.Up(t.Context()); err == nil || !strings.Contains(err.Error(), "does not respond") || !strings.Contains(err.Error(), "certificate required") {
		t.Errorf("without a client certificate: %v", err)
	}
}

// TestTwoServersOnAnExternalEtcd checks that either server alone is sufficient with an external etcd.
func TestTwoServersOnAnExternalEtcd(t *testing.T) {
	parallelUnlessWireGuard(t)
	second := onMachine(t)
	e := startEtcd(t, second.Machine.Host)
	first := newCluster(t, "--etcd-servers", e.url, "--etcd-cafile", e.ca, "--etcd-certfile", e.cert, "--etcd-keyfile", e.key)
	s := onCluster(t, first)
	if err := second.JoinAsServer(t.Context(), first, "second"); err != nil {
		t.Fatal(err)
	}
	importBusybox(t, second)
	waittest.Eventually(t, patience, "the first server has saved the second one's address", func() bool {
		return slices.Contains(join.Servers(filepath.Join(first.Data, "node")), fmt.Sprintf("%s:%d", second.Machine.Own, first.Port))
	})
	killProa(t, first)
	manifest := strings.ReplaceAll(busybox("after", shell, on("second", "")), "NAMESPACE", s.namespace)
	if _, err := second.Apply(t.Context(), manifest); err != nil {
		t.Fatal(err)
	}
	if _, err := second.Kubectl(t.Context(), "wait", "--for=condition=Ready", "pod/after", "--timeout="+patience.String()); err != nil {
		t.Fatal(err)
	}
	s.proa(first, "why after", "on node second", "nothing is blocking the pod") // through the other server
	up(t, first)
	s.proa(first, "status", "second")
	if err := second.Down(t.Context(), true); err != nil {
		t.Fatal(err)
	}
	waittest.Eventually(t, patience, "the kubernetes service has one address", func() bool { return kubernetesEndpoints(t, s.client) == 1 })
}

func TestClusterKeepsItsEtcd(t *testing.T) {
	t.Parallel()
	s := alone(t)
	if err := s.cluster.Down(t.Context(), false); err != nil {
		t.Fatal(err)
	}
	out, err := s.cluster.Proa(t.Context(), "up", "--api-port", fmt.Sprint(s.cluster.Port), "--etcd-servers", "http://127.0.0.1:1")
	if err == nil || !strings.Contains(out, "would be left behind") {
		t.Errorf("%v: %s", err, out)
	}
}
