package e2e

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/proa-project/proa/internal/runtime/images/imagetest"
	"github.com/proa-project/proa/internal/sys/osthread"
	"github.com/proa-project/proa/internal/sys/waittest"
	"github.com/proa-project/proa/test/lib/cluster"
	"github.com/proa-project/proa/test/lib/harness"
)

// silence is the timeout for an unresponsive node to be considered lost.
const silence = 90 * time.Second

// parallelUnlessWireGuard replaces t.Parallel in a test that joins simulated hosts to a server on the real one. Clusters
// share the host's VXLAN port, but only one can have its WireGuard port, and the others cannot reach their other hosts.
// A cluster with local nodes takes that port too, so no other test may run meanwhile.
func parallelUnlessWireGuard(t *testing.T) {
	t.Helper()
	err := osthread.Do(func() error {
		if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
			return err
		}
		return netlink.LinkAdd(&netlink.Wireguard{LinkAttrs: netlink.LinkAttrs{Name: "probe"}})
	})
	if errors.Is(err, errors.ErrUnsupported) {
		t.Parallel()
	} else if err != nil {
		t.Fatalf("probe the kernel for WireGuard: %v", err)
	}
}

// onMachine returns a cluster on a simulated host. It must leave nothing behind after the test.
func onMachine(t *testing.T) *cluster.Cluster {
	t.Helper()
	return onMachineOf(t, cluster.NewMachine)
}

func onMachineOf(t *testing.T, newMachine func(name string) (*cluster.Machine, error)) *cluster.Cluster {
	t.Helper()
	machine := harness.NewMachine(t, newMachine)
	c := harness.NewCluster(t)
	c.Machine = machine
	harness.Own(t, c)
	return c
}

// twoNodes returns a session on a dedicated cluster whose second node runs on a simulated host. That node cannot reach
// the loopback registry, so it imports busybox from an archive.
func twoNodes(t *testing.T) (s *session, first string, second *cluster.Cluster) {
	t.Helper()
	s = alone(t)
	first, second = s.node(), onMachine(t)
	if err := second.Join(t.Context(), s.cluster, "second"); err != nil {
		t.Fatal(err)
	}
	importBusybox(t, second)
	return s, first, second
}

// importBusybox imports busybox on a node that cannot reach the registry.
func importBusybox(t *testing.T, node *cluster.Cluster) {
	t.Helper()
	if _, err := node.Proa(t.Context(), "image", "import", busyboxArchive(t)); err != nil {
		t.Fatal(err)
	}
}

// busyboxArchive returns the path of an archive with the image busybox:1.28.
func busyboxArchive(t testing.TB) string {
	t.Helper()
	return harness.Archive(t, "docker.io/library/busybox:1.28", imagetest.Busybox)
}

// on puts a pod on a node.
func on(node, more string) string {
	return "  nodeSelector: {kubernetes.io/hostname: " + node + "}\n" + more
}

func TestSecondNode(t *testing.T) {
	parallelUnlessWireGuard(t)
	s, first, second := twoNodes(t)
	s.contains(s.kubectl("get", "nodes"), "second", first)
	s.apply(busybox("web", "echo began; "+httpd, on("second", "")) + "---" + strings.Replace(oneWeb, "{name: NAME", "{name: web", 1))
	s.apply(busybox("near", shell, on(first, "")) + "---" + busybox("far", shell, on("second", "")))
	web := s.ready("web")
	s.ready("near")
	s.ready("far")
	service := s.service("web").Spec.ClusterIP

	// The API server proxies logs, exec, cp and port-forward to the node.
	s.logs("web", "began")
	s.contains(s.kubectl("exec", "web", "--", "hostname"), "web")
	s.reaches("web", "http://127.0.0.1:8080", "web")
	s.contains(forwarded(s, "web", 8080), "web")
	s.contains(s.kubectl("get", "--raw", "/api/v1/nodes/second/proxy/healthz"), "ok")

	commandsForOtherNodes(s, first, second)

	// Connect by pod IP, cluster IP and DNS name, from both nodes and from the first host.
	for _, to := range []string{web.Status.PodIP + ":8080", service, "web", "web." + s.namespace + ".svc.cluster.local"} {
		for _, from := range []string{"near", "far"} {
			s.until(from+" reaches "+to, func() bool {
				out, err := s.cluster.Kubectl(t.Context(), "-n", s.namespace, "exec", from, "--", "wget", "-qO-", "http://"+to)
				return err == nil && strings.TrimSpace(out) == "web"
			})
		}
	}
	s.responses("http://"+web.Status.PodIP+":8080", "web")
	s.responses("http://"+service, "web")
	// Reach the API from a pod on the second node. The Service's endpoint is an address of the first node.
	s.contains(s.kubectl("exec", "far", "--", "sh", "-c", "wget -qO- http://kubernetes.default:443 2>&1; true"), "400 Bad Request") // it wants TLS
	s.moves("far", "near", 4<<20)
	s.moves("near", "far", 4<<20)

	s.ownThings(second)

	t.Run("KillingTheAgentEndsNoPod", func(t *testing.T) { agentIsKilled(s, second) })
	t.Run("P16_PodsOfALostNode", func(t *testing.T) { nodeIsLost(s, second) })
}

// TestIPv6OnlyHosts runs IPv4 pods on hosts that are connected only by IPv6.
func TestIPv6OnlyHosts(t *testing.T) {
	parallelUnlessWireGuard(t)
	s := alone(t)
	first, second, third := s.node(), onMachineOf(t, cluster.NewMachineIPv6), onMachineOf(t, cluster.NewMachineIPv6)
	if err := second.Join(t.Context(), s.cluster, "second"); err != nil {
		t.Fatal(err)
	}
	if err := third.JoinAsServer(t.Context(), s.cluster, "third"); err != nil {
		t.Fatal(err)
	}
	importBusybox(t, second)
	importBusybox(t, third)
	s.apply(busybox("web", httpd, on("second", "")) + "---" + strings.Replace(oneWeb, "{name: NAME", "{name: web", 1) +
		"---" + busybox("near", shell, on(first, "")) + "---" + busybox("far", shell, on("third", "")))
	web := s.ready("web")
	s.ready("near")
	s.ready("far")
	for _, from := range []string{"near", "far"} {
		for _, to := range []string{web.Status.PodIP + ":8080", "web"} {
			s.until(from+" reaches "+to, func() bool {
				out, err := s.cluster.Kubectl(t.Context(), "-n", s.namespace, "exec", from, "--", "wget", "-qO-", "http://"+to)
				return err == nil && strings.TrimSpace(out) == "web"
			})
		}
	}
	s.moves("web", "far", 4<<20)
}

// ownThings checks what a node handles locally, with only its own permissions: local volumes, ports and static pods.
func (s *session) ownThings(second *cluster.Cluster) {
	s.Helper()
	s.apply(`
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: disk, namespace: NAMESPACE}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}
`)
	s.apply(strings.Replace(busybox("stores", "echo kept > /disk/file; "+shell, on("second", "  volumes: [{name: disk, persistentVolumeClaim: {claimName: disk}}]")),
		"    image:", "    volumeMounts: [{name: disk, mountPath: /disk}]\n    ports: [{containerPort: 8080, hostPort: 28910}]\n    image:", 1))
	s.ready("stores")
	s.shows("kept", "exec", "stores", "--", "cat", "/disk/file")
	volume := s.kubectl("get", "pvc", "disk", "-o", "jsonpath={.spec.volumeName}")
	data, err := os.ReadFile(filepath.Join(second.Data, "storage", volume, "file"))
	if err != nil || string(data) != "kept\n" {
		s.Errorf("the volume on the second node's disk: %q, %v", data, err)
	}
	s.kubectl("delete", "pod/stores", "pvc/disk", "--grace-period=1")
	s.until("the volume is gone", func() bool {
		_, err := os.Stat(filepath.Join(second.Data, "storage", volume))
		return os.IsNotExist(err) && !strings.Contains(s.kubectl("get", "pv"), volume)
	})

	s.kubectl("create", "configmap", "said", "--from-literal=word=one")
	s.kubectl("create", "secret", "generic", "hidden", "--from-literal=word=two")
	s.apply(strings.Replace(busybox("reads", shell, on("second", "  volumes: [{name: v, projected: {sources: [{configMap: {name: said}}, {secret: {name: hidden, items: [{key: word, path: hidden}]}}]}}]")),
		"    image:", "    volumeMounts: [{name: v, mountPath: /v}]\n    envFrom: [{configMapRef: {name: said}}]\n    image:", 1))
	s.ready("reads")
	s.contains(s.kubectl("exec", "reads", "--", "sh", "-c", "cat /v/hidden; echo; echo env $word; ls /var/run/secrets/kubernetes.io/serviceaccount"), "two\n", "env one\n", "token")
	s.kubectl("patch", "configmap", "said", "-p", `{"data": {"word": "three"}}`)
	s.until("the change is there", func() bool { return s.kubectl("exec", "reads", "--", "cat", "/v/word") == "three" })

	s.kubectl("expose", "pod", "web", "--name=ports", "--type=NodePort", "--port=8080")
	address := s.kubectl("get", "node", "second", "-o", `jsonpath={.status.addresses[?(@.type=="InternalIP")].address}`)
	s.responses(fmt.Sprintf("http://%s:%d", address, s.service("ports").Spec.Ports[0].NodePort), "web")

	manifest := strings.ReplaceAll(busybox("static", shell, ""), "NAMESPACE", s.namespace)
	if err := os.WriteFile(filepath.Join(second.Manifests, "static.yaml"), []byte(manifest), 0o600); err != nil {
		s.Fatal(err)
	}
	s.until("the static pod is shown", func() bool {
		_, err := s.client.CoreV1().Pods(s.namespace).Get(s.Context(), "static-second", metav1.GetOptions{})
		return err == nil
	})
	s.ready("static-second")
}

// moves transfers size bytes between pods, enough to produce full-size packets.
func (s *session) moves(from, to string, size int) {
	s.Helper()
	s.kubectl("exec", from, "--", "sh", "-c", fmt.Sprintf("mkdir -p /big && head -c %d /dev/zero > /big/file && httpd -h /big -p 9000", size))
	got := s.kubectl("exec", to, "--", "sh", "-c", fmt.Sprintf("wget -qO- http://%s:9000/file | wc -c", s.pod(from).Status.PodIP))
	if strings.TrimSpace(got) != fmt.Sprint(size) {
		s.Errorf("%s got %s of %d bytes from %s", to, got, size, from)
	}
}

func agentIsKilled(s *session, second *cluster.Cluster) {
	before := s.pod("web")
	killProa(s, second)
	s.responses("http://"+before.Status.PodIP+":8080", "web") // the pod serves without the agent
	second.Args = append(second.Args, "--max-pods", "600")
	if err := second.Up(s.Context()); err != nil { // rejoins from saved state, without a token or server address
		s.Fatal(err)
	}
	s.until("the node has addresses for 600 pods", func() bool {
		out, err := s.cluster.Kubectl(s.Context(), "get", "node", "second", "-o", "jsonpath={.spec.podCIDR} {.status.allocatable.pods}")
		return err == nil && strings.HasSuffix(out, "/22 600")
	})
	s.contains(s.kubectl("exec", "web", "--", "hostname"), "web")
	after := s.ready("web").Status.ContainerStatuses[0]
	if was := before.Status.ContainerStatuses[0]; after.ContainerID != was.ContainerID || after.RestartCount != 0 {
		s.Errorf("restarted: %+v", after)
	}
	s.responses("http://"+s.service("web").Spec.ClusterIP, "web")
}

// nodeIsLost checks that a lost node's pods are evicted when their tolerations expire, and stay Terminating until the
// node returns or a user declares that it will not.
func nodeIsLost(s *session, second *cluster.Cluster) {
	soon := "  tolerations: [{key: node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute, tolerationSeconds: 2}]\n"
	s.apply(busybox("evicted", shell, on("second", soon)) + "---" + busybox("forced", shell+"; : forced", on("second", soon)))
	s.ready("evicted")
	s.ready("forced")
	killProa(s, second)
	waittest.Eventually(s, silence, "the pods of the silent node are evicted", func() bool {
		return s.pod("evicted").DeletionTimestamp != nil && s.pod("forced").DeletionTimestamp != nil
	})
	s.contains(s.kubectl("get", "nodes"), "NotReady")
	s.contains(s.kubectl("get", "pods"), "Terminating")
	if p := s.pod("web"); p.DeletionTimestamp != nil || condition(p, v1.PodReady) != v1.ConditionFalse {
		s.Errorf("a pod that tolerates it longer: deleted %v, Ready %s", p.DeletionTimestamp, condition(p, v1.PodReady))
	}
	time.Sleep(3 * time.Second) // longer than their grace period
	s.pod("evicted")            // must still exist
	s.kubectl("delete", "pod", "forced", "--force", "--grace-period=0")
	s.gone("forced")
	if _, err := s.client.CoreV1().Pods(s.namespace).Get(s.Context(), "evicted", metav1.GetOptions{}); apierrors.IsNotFound(err) {
		s.Error("a pod that no node could terminate is gone")
	}
	if err := second.Up(s.Context()); err != nil {
		s.Fatal(err)
	}
	s.gone("evicted")
	s.ready("web")
	s.until("the force-deleted pod has terminated", func() bool { return !running(": forced") })
}

// TestInvalidJoins checks that a node with a wrong token, CA hash or node name cannot join.
func TestInvalidJoins(t *testing.T) {
	parallelUnlessWireGuard(t)
	s := alone(t)
	second := onMachine(t)
	machine := second.Machine
	server := fmt.Sprintf("https://%s:%d", machine.Host, s.cluster.Port)
	printed, err := s.cluster.Proa(t.Context(), "token", "create", "--server", server, "--ttl", "5m")
	if err != nil {
		t.Fatal(err)
	}
	s.contains(printed, "within 5m")
	_, command, _ := strings.Cut(printed, "proa join ")
	good := strings.Fields(command) // --server S --token T --ca-hash H
	for what, c := range map[string]struct {
		args []string
		want string
	}{
		"nothing":        {nil, "proa token create"},
		"no hash":        {good[:4], "--ca-hash"},
		"another hash":   {[]string{"--server", server, "--token", good[3], "--ca-hash", "sha256:" + strings.Repeat("0", 64)}, "another cluster"},
		"a wrong token":  {[]string{"--server", server, "--token", "abcdef.0123456789abcdef", "--ca-hash", good[5]}, "token is unknown to the server"},
		"no https":       {[]string{"--server", "http://" + machine.Host.String(), "--token", good[3], "--ca-hash", good[5]}, "want https://"},
		"a taken name":   {append([]string{"--node-name", s.node()}, good...), "kubectl delete node " + s.node()},
		"a bad name":     {append([]string{"--node-name", "No_Name"}, good...), "--node-name"},
		"nobody listens": {[]string{"--server", fmt.Sprintf("https://%s:1", machine.Host), "--token", good[3], "--ca-hash", good[5]}, "connection refused"},
		"upper case": { // the hash is verified before the token
			[]string{"--server", server, "--token", "abcdef.0123456789abcdef", "--ca-hash", strings.ToUpper(good[5])}, "token is unknown",
		},
	} {
		out, err := second.Proa(t.Context(), append([]string{"join"}, c.args...)...)
		if err == nil || !strings.Contains(out, c.want) {
			t.Errorf("%s: %v, %q does not contain %q", what, err, out, c.want)
		}
	}
	// A correct join still works after these failures.
	if err := second.Join(t.Context(), s.cluster, "second"); err != nil {
		t.Fatal(err)
	}
	if out, err := s.cluster.Proa(t.Context(), append([]string{"join"}, good...)...); err == nil || !strings.Contains(out, "already") {
		t.Errorf("a server joined: %v %s", err, out)
	}
}
