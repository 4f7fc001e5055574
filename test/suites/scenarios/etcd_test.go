package scenarios

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/proa-project/proa/internal/controlplane/membership/join"
	"github.com/proa-project/proa/internal/sys/waittest"
	"github.com/proa-project/proa/test/lib/fixture"
)

// TestTwoServersOnAnExternalEtcd checks that either server alone is sufficient with an external etcd.
func TestTwoServersOnAnExternalEtcd(t *testing.T) {
	fixture.ParallelUnlessWireGuard(t)
	second := fixture.OnMachine(t)
	e := fixture.StartEtcd(t, second.Machine.Host)
	first := fixture.NewCluster(t, "--etcd-servers", e.Url, "--etcd-cafile", e.Ca, "--etcd-certfile", e.Cert, "--etcd-keyfile", e.Key)
	s := fixture.OnCluster(t, first)
	if err := second.JoinAsServer(t.Context(), first, "second"); err != nil {
		t.Fatal(err)
	}
	fixture.ImportBusybox(t, second)
	waittest.Eventually(t, fixture.Patience, "the first server has saved the second one's address", func() bool {
		return slices.Contains(join.Servers(filepath.Join(first.Data, "node")), fmt.Sprintf("%s:%d", second.Machine.Own, first.Port))
	})
	fixture.KillProa(t, first)
	manifest := strings.ReplaceAll(fixture.Busybox("after", fixture.Shell, fixture.On("second", "")), "NAMESPACE", s.Namespace)
	if _, err := second.Apply(t.Context(), manifest); err != nil {
		t.Fatal(err)
	}
	if _, err := second.Kubectl(t.Context(), "wait", "--for=condition=Ready", "pod/after",
		"--timeout="+fixture.Patience.String()); err != nil {
		t.Fatal(err)
	}
	s.Proa(first, "why after", "on node second", "nothing is blocking the pod") // through the other server
	fixture.Up(t, first)
	s.Proa(first, "status", "second")
	if err := second.Down(t.Context(), true); err != nil {
		t.Fatal(err)
	}
	waittest.Eventually(t, fixture.Patience, "the kubernetes service has one address", func() bool {
		return fixture.KubernetesEndpoints(t, s.Client) == 1
	})
}

// The namespace exceeds the operations and the bytes that etcd allows in one transaction by default. Its backup is another
// cluster's, because `proa backup` needs the embedded etcd.
func TestANamespaceIsRestoredIntoAnExternalEtcd(t *testing.T) {
	t.Parallel()
	secretsOf := func(s *fixture.Session) string {
		return s.Kubectl("-n", "shop", "get", "secrets", "-o", "jsonpath={.items[*].metadata.uid}")
	}
	source := fixture.OnCluster(t, fixture.NewCluster(t))
	source.Kubectl("create", "namespace", "shop")
	var manifest strings.Builder
	for i := range 150 {
		fmt.Fprintf(&manifest, "---\n{apiVersion: v1, kind: Secret, metadata: {name: s%d, namespace: shop}, stringData: {a: %s}}\n",
			i, strings.Repeat("a", 12_000))
	}
	source.Apply(manifest.String())
	saved, file := secretsOf(source), t.TempDir()+"/backup"
	source.Proa(source.Cluster, "backup "+file)

	e := fixture.StartEtcd(t, fixture.Loopback)
	c := fixture.NewCluster(t, "--etcd-servers", e.Url, "--etcd-cafile", e.Ca, "--etcd-certfile", e.Cert, "--etcd-keyfile", e.Key)
	s := fixture.OnCluster(t, c)
	s.Proa(c, "restore "+file+" --namespace shop")
	if restored := secretsOf(s); restored != saved {
		t.Errorf("got the UIDs %s, want %s", restored, saved)
	}
}
