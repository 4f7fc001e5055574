package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/proa-project/proa/internal/sys/waittest"
	"github.com/proa-project/proa/test/lib/cluster"
)

// proaOn runs a command that must succeed.
func proaOn(t *testing.T, c *cluster.Cluster, args ...string) string {
	t.Helper()
	out, err := c.Proa(t.Context(), args...)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// accessCheck returns a function that lists nodes on a server with the credentials of config, over one connection.
func accessCheck(t *testing.T, config *rest.Config, server *cluster.Cluster) func() error {
	t.Helper()
	at, err := server.Config()
	if err != nil {
		t.Fatal(err)
	}
	config = rest.CopyConfig(config)
	config.Host, config.ServerName = at.Host, "kubernetes"
	client := kubernetes.NewForConfigOrDie(config)
	return func() error {
		_, err := client.CoreV1().Nodes().List(t.Context(), metav1.ListOptions{})
		return err
	}
}

func issuedKubeconfig(t *testing.T, c *cluster.Cluster, args ...string) *rest.Config {
	t.Helper()
	config, err := clientcmd.RESTConfigFromKubeConfig([]byte(proaOn(t, c, append([]string{"kubeconfig", "--server", "127.0.0.1"}, args...)...)))
	if err != nil {
		t.Fatal(err)
	}
	return config
}

func wantAccess(t *testing.T, who string, granted bool, checks ...func() error) {
	t.Helper()
	for i, check := range checks {
		if err := check(); granted && err != nil || !granted && !apierrors.IsUnauthorized(err) {
			t.Errorf("%s, check %d: %v, want access %t", who, i, err, granted)
		}
	}
}

// apiCaller is a pod that calls the API with the host's curl and logs the status codes. It alternates between the current
// CA bundle and the one from its start, which older clients keep.
func apiCaller(t *testing.T, name, node string) string {
	t.Helper()
	if _, err := exec.LookPath("/usr/bin/curl"); err != nil {
		t.Fatalf("install curl: %v", err)
	}
	const script = `d=/var/run/secrets/kubernetes.io/serviceaccount; cp $d/ca.crt /first.crt
while :; do for ca in /first.crt $d/ca.crt; do
/usr/bin/curl -sS -m 20 -o /dev/null -w '%{http_code}\n' --cacert $ca -H "Authorization: Bearer $(cat $d/token)" https://$KUBERNETES_SERVICE_HOST/api; sleep 0.5
done; done`
	volumes, mounts := "  volumes:\n", "    volumeMounts:\n"
	for _, dir := range []string{"usr", "lib", "lib64"} {
		if _, err := os.Stat("/" + dir); err == nil {
			volumes += fmt.Sprintf("  - {name: %s, hostPath: {path: /%[1]s}}\n", dir)
			mounts += fmt.Sprintf("    - {name: %s, mountPath: /%[1]s, readOnly: true}\n", dir)
		}
	}
	return busybox(name, script, on(node, volumes)) + mounts
}

// calls waits for n more responses to an apiCaller, and returns all of them.
func (s *session) calls(pod string, n int) (codes []string) {
	s.Helper()
	before := len(strings.Fields(s.kubectl("logs", pod)))
	waittest.Eventually(s, time.Minute, pod+" calls the API", func() bool {
		time.Sleep(time.Second)
		codes = strings.Fields(s.kubectl("logs", pod))
		return len(codes) >= before+n
	})
	return codes
}

// reconnect replaces the session's client after the server has rewritten its kubeconfig.
func (s *session) reconnect() {
	s.Helper()
	var err error
	if s.client, err = s.cluster.Client(); err != nil {
		s.Fatal(err)
	}
}

func retireKeys(t *testing.T, c *cluster.Cluster) {
	t.Helper()
	var err error
	for end := time.Now().Add(3 * time.Minute); time.Now().Before(end); time.Sleep(time.Second) {
		if _, err = c.Proa(t.Context(), "keys", "retire"); err == nil {
			return
		}
	}
	t.Fatal(err)
}

func TestRevocationAndKeyRotation(t *testing.T) {
	parallelUnlessWireGuard(t)
	s, first, agent := twoNodes(t)
	second := onMachine(t)
	if err := second.JoinAsServer(t.Context(), s.cluster, "other"); err != nil {
		t.Fatal(err)
	}
	pods := []string{"near", "far"}
	s.apply(apiCaller(t, "near", first) + "---" + apiCaller(t, "far", "second"))
	onBoth := func(c *rest.Config) []func() error {
		return []func() error{accessCheck(t, c, s.cluster), accessCheck(t, c, second)}
	}

	alice, bob := onBoth(issuedKubeconfig(t, s.cluster, "--name", "alice", "--ttl", "1h")), onBoth(issuedKubeconfig(t, second, "--name", "bob"))
	wantAccess(t, "alice", true, alice...)
	proaOn(t, second, "credential", "revoke", "alice")
	wantAccess(t, "alice, revoked", false, alice...)
	wantAccess(t, "bob", true, bob...)

	file := filepath.Join(t.TempDir(), "config")
	proaOn(t, s.cluster, "up", "--kubeconfig", file)
	breakGlass, err := s.cluster.Config()
	if err != nil {
		t.Fatal(err)
	}
	s.kubectl("create", "clusterrolebinding", "pods", "--clusterrole=system:node", "--serviceaccount=default:default")
	token := rest.AnonymousClientConfig(breakGlass)
	token.BearerToken = strings.TrimSpace(s.kubectl("create", "token", "default"))
	old := append(onBoth(breakGlass), onBoth(token)...)
	for _, check := range onBoth(token) {
		waittest.Retry(t, patience, "the binding applies", check)
	}
	wantAccess(t, "old credentials", true, old...)
	seen := map[string]int{}
	for _, pod := range pods {
		s.ready(pod)
		s.until(pod+" reaches the API", func() bool { codes := s.calls(pod, 1); seen[pod] = len(codes); return codes[len(codes)-1] == "200" })
	}

	s.contains(proaOn(t, s.cluster, "keys", "rotate"), "stage: signing", "(bob)")
	s.reconnect()
	if _, err := second.Proa(t.Context(), "keys", "retire"); err == nil {
		t.Fatal("the keys were retired although bob's kubeconfig needs them")
	}
	proaOn(t, s.cluster, "credential", "revoke", "bob")
	retireKeys(t, second)

	for _, pod := range pods {
		if codes := s.calls(pod, 4)[seen[pod]:]; strings.Count(strings.Join(codes, ""), "200") != len(codes) {
			t.Errorf("%s got %v", pod, codes)
		}
		if n := s.pod(pod).Status.ContainerStatuses[0].RestartCount; n != 0 {
			t.Errorf("%s has restarted %d times", pod, n)
		}
		readBundle := []string{"exec", pod, "--", "cat", "/var/run/secrets/kubernetes.io/serviceaccount/ca.crt"}
		s.repeat(readBundle, "is the new CA alone", func(bundle string) bool {
			return strings.Count(bundle, "BEGIN") == 1 && !strings.Contains(bundle, strings.TrimSpace(string(breakGlass.CAData)))
		})
	}
	wantAccess(t, "old credentials, retired", false, old...)
	renewed, err := clientcmd.BuildConfigFromFlags("", file)
	if err != nil {
		t.Fatal(err)
	}
	wantAccess(t, "the file of proa up", true, onBoth(renewed)...)
	if out := s.kubectl("-n", "kube-system", "get", "secrets", "-o", "name"); strings.Contains(out, "bootstrap-token") {
		t.Errorf("join tokens remain: %s", out)
	}
	for _, c := range []*cluster.Cluster{second, agent} { // they start with the new keys only
		killProa(t, c)
		up(t, c)
	}
	s.contains(s.kubectl("exec", "far", "--", "hostname"), "far")
	s.kubectl("exec", "far", "--", "ping", "-c1", "-w20", s.pod("near").Status.PodIP)
}

// TestKeyRotationWithFailures covers a killed server, an agent that is down and then partitioned, and a restore.
func TestKeyRotationWithFailures(t *testing.T) {
	if os.Getenv("PROA_TORTURE") == "" {
		t.Skip("takes minutes; set PROA_TORTURE=1")
	}
	s, _, agent := twoNodes(t)
	s.apply(apiCaller(t, "far", "second"))
	s.ready("far")
	alice := accessCheck(t, issuedKubeconfig(t, s.cluster, "--name", "alice"), s.cluster)
	breakGlass, err := s.cluster.Config()
	if err != nil {
		t.Fatal(err)
	}
	backup := filepath.Join(t.TempDir(), "backup")
	proaOn(t, s.cluster, "backup", backup)
	proaOn(t, s.cluster, "credential", "revoke", "alice")
	restore := func() {
		proaOn(t, s.cluster, "down")
		proaOn(t, s.cluster, "restore", backup)
		up(t, s.cluster)
		s.reconnect()
	}
	restore()
	wantAccess(t, "alice, after a restore", false, alice)
	agentWorks := func() {
		t.Helper()
		waittest.Eventually(t, 2*time.Minute, "the agent's pod is accepted", func() bool {
			time.Sleep(time.Second)
			out, err := s.cluster.Kubectl(t.Context(), "logs", "--tail=2", "far")
			return err == nil && strings.Count(out, "200") == 2
		})
	}
	beginRotation := func() {
		_, _ = s.cluster.Proa(t.Context(), "keys", "rotate", "--timeout=0") // fails, because it does not wait
		killProa(t, s.cluster)
		up(t, s.cluster)
		s.reconnect()
	}

	killProa(t, agent)
	beginRotation()
	if out, err := s.cluster.Proa(t.Context(), "keys", "retire"); err == nil || !strings.Contains(out+err.Error(), "node second") {
		t.Fatalf("retired without the agent: %s, %v", out, err)
	}
	up(t, agent)
	retireKeys(t, s.cluster)
	agentWorks()

	restore()
	wantAccess(t, "a retired certificate, after a restore", false, accessCheck(t, breakGlass, s.cluster))
	agentWorks()

	proaOn(t, agent, "down")
	beginRotation()
	s.contains(proaOn(t, s.cluster, "keys", "retire", "--force"), "can no longer authenticate", "node second")
	s.reconnect()
	if err := agent.Up(t.Context()); err == nil || !strings.Contains(err.Error(), "kubectl delete node second") {
		t.Fatalf("an agent with retired keys starts with: %v", err)
	}
	s.kubectl("delete", "pod", "far", "--force")
	s.kubectl("delete", "node", "second")
	if err := agent.Join(t.Context(), s.cluster, "second"); err != nil {
		t.Fatal(err)
	}
	s.apply(apiCaller(t, "far", "second"))
	agentWorks()

	late := onMachine(t)
	if err := late.Join(t.Context(), s.cluster, "late"); err != nil {
		t.Fatal(err)
	}
	importBusybox(t, late)
	s.apply(apiCaller(t, "late", "late"))
	s.ready("late")
	s.until("the pod of a node that joined after the rotations is accepted", func() bool { return strings.Contains(s.kubectl("logs", "late"), "200") })
}

func TestKeyRotationWhileAServerIsDown(t *testing.T) {
	if os.Getenv("PROA_TORTURE") == "" {
		t.Skip("takes minutes; set PROA_TORTURE=1")
	}
	all, _ := threeServers(t)
	first, third := all[0], all[2]
	rotateWithoutThird := func() {
		proaOn(t, third, "down")
		waittest.Eventually(t, time.Minute, "the new keys sign", func() bool {
			_, _ = first.Proa(t.Context(), "keys", "rotate", "--timeout=1s") // fails while the stopped node counts as Ready
			return strings.Contains(proaOn(t, first, "keys", "status"), "stage: signing")
		})
	}
	rotateWithoutThird()
	up(t, third)
	retireKeys(t, third)

	rotateWithoutThird()
	proaOn(t, first, "keys", "retire", "--force")
	if err := third.Up(t.Context()); err == nil || !strings.Contains(err.Error(), "proa token create --server") {
		t.Fatalf("a server with retired keys starts with: %v", err)
	}
	if err := third.JoinAsServer(t.Context(), first, "third"); err != nil {
		t.Fatal(err)
	}
	proaOn(t, all[1], "down") // the third is needed for the quorum
	waittest.Eventually(t, time.Minute, "a write", func() bool {
		_, err := third.Kubectl(t.Context(), "annotate", "--overwrite", "namespace", "default", "written=yes")
		return err == nil
	})
}
