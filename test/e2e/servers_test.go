package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/proa-project/proa/internal/sys/waittest"
	"github.com/proa-project/proa/test/lib/cluster"
)

// threeServers returns the three servers of a cluster, one on the host and two on simulated hosts, with a client for
// each.
func threeServers(t *testing.T) (all []*cluster.Cluster, clients []kubernetes.Interface) {
	t.Helper()
	s := alone(t)
	all, clients = []*cluster.Cluster{s.cluster}, []kubernetes.Interface{s.client}
	for _, name := range []string{"second", "third"} {
		c := onMachine(t)
		if err := c.JoinAsServer(t.Context(), s.cluster, name); err != nil {
			t.Fatal(err)
		}
		client, err := c.Client()
		if err != nil {
			t.Fatal(err)
		}
		all, clients = append(all, c), append(clients, client)
	}
	return all, clients
}

// writer creates ConfigMaps through any server that responds, and records the acknowledged ones.
type writer struct {
	clients []kubernetes.Interface
	mu      sync.Mutex
	written []string
	longest time.Duration // between two acknowledgements
}

func (w *writer) run(ctx context.Context) {
	last := time.Now()
	for i := 0; ctx.Err() == nil; i++ {
		name := fmt.Sprint("w", i)
		bounded, cancel := context.WithTimeout(ctx, time.Second)
		_, err := w.clients[i%len(w.clients)].CoreV1().ConfigMaps("default").Create(bounded, &v1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: name}}, metav1.CreateOptions{})
		cancel()
		if err == nil {
			w.mu.Lock()
			w.written, w.longest = append(w.written, name), max(w.longest, time.Since(last))
			w.mu.Unlock()
			last = time.Now()
		}
		time.Sleep(10 * time.Millisecond)
	}
}

// check checks that a server has all writes that were acknowledged.
func (w *writer) check(t *testing.T, client kubernetes.Interface, server string) {
	t.Helper()
	have, err := client.CoreV1().ConfigMaps("default").List(t.Context(), metav1.ListOptions{})
	if err != nil {
		t.Fatal(err)
	}
	names := map[string]bool{}
	for _, c := range have.Items {
		names[c.Name] = true
	}
	for _, name := range w.written {
		if !names[name] {
			t.Errorf("%s: the acknowledged %s is lost", server, name)
		}
	}
}

func kubernetesEndpoints(t *testing.T, client kubernetes.Interface) int {
	slice, err := client.DiscoveryV1().EndpointSlices("default").Get(t.Context(), "kubernetes", metav1.GetOptions{})
	if err != nil {
		return -1
	}
	return len(slice.Endpoints)
}

// kubectlByName runs kubectl on the second host with a kubeconfig for remote access, while the first server is down.
// The API server's name resolves to both servers.
func kubectlByName(t *testing.T, all []*cluster.Cluster) {
	t.Helper()
	config, err := all[1].Proa(t.Context(), "kubeconfig", "--server", "api.test")
	if err != nil {
		t.Fatal(err)
	}
	machine, dir := all[1].Machine, t.TempDir()
	hosts := fmt.Sprintf("%s api.test\n%s api.test\n", machine.Host, machine.Own)
	for name, text := range map[string]string{"config": config, "hosts": hosts} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	out, err := machine.Command(t.Context(), "unshare", "--mount", "sh", "-c",
		`mount --bind $1/hosts /etc/hosts && exec $0 kubectl --kubeconfig $1/config get nodes -o name`, all[1].Binary, dir).CombinedOutput()
	if err != nil || !strings.Contains(string(out), "node/second") {
		t.Errorf("kubectl by a name with two addresses: %v: %s", err, out)
	}
}

func TestThreeServers(t *testing.T) {
	parallelUnlessWireGuard(t)
	all, clients := threeServers(t)
	status, err := all[0].Status(t.Context())
	if err != nil || len(status.Servers) != 3 {
		t.Fatalf("servers %v, %v", status.Servers, err)
	}
	waittest.Eventually(t, time.Minute, "the kubernetes service has three addresses", func() bool {
		return kubernetesEndpoints(t, clients[2]) == 3
	})
	waittest.Eventually(t, time.Minute, "one server leads", func() bool {
		lease, err := clients[1].CoordinationV1().Leases("kube-system").Get(t.Context(), "kube-controller-manager", metav1.GetOptions{})
		return err == nil && lease.Spec.HolderIdentity != nil && *lease.Spec.HolderIdentity == status.Node && *lease.Spec.LeaseDurationSeconds < 15
	})

	// The first server leads both elections and etcd. It is killed while others write.
	w := &writer{clients: clients[1:]}
	ctx, stop := context.WithCancel(t.Context())
	var writing sync.WaitGroup
	writing.Go(func() { w.run(ctx) })
	waittest.Eventually(t, time.Minute, "writes succeed before a server is killed", func() bool {
		w.mu.Lock()
		defer w.mu.Unlock()
		return len(w.written) >= 20
	})
	if err := syscall.Kill(status.PID, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	killed := time.Now()
	waittest.Eventually(t, time.Minute, "a write succeeds after a server is killed", func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err := clients[1].CoreV1().Namespaces().Create(ctx, &v1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "after"}}, metav1.CreateOptions{})
		return err == nil || apierrors.IsAlreadyExists(err)
	})
	t.Logf("the API accepts writes %v after kill -9 of the leader's server", time.Since(killed))
	kubectlByName(t, all)
	waittest.Eventually(t, time.Minute, "a controller acts", func() bool {
		_, err := clients[1].CoreV1().ServiceAccounts("after").Get(t.Context(), "default", metav1.GetOptions{})
		return err == nil
	})
	t.Logf("controllers act %v after the kill", time.Since(killed))
	waittest.Eventually(t, time.Minute, "the dead server's address is removed", func() bool { return kubernetesEndpoints(t, clients[1]) == 2 })
	t.Logf("the kubernetes service drops it %v after the kill", time.Since(killed))
	stop()
	writing.Wait()
	t.Logf("%d writes; the longest pause was %v", len(w.written), w.longest)
	w.check(t, clients[2], "another server")

	// The first server restarts and recovers fully.
	if err := all[0].Up(t.Context()); err != nil {
		t.Fatal(err)
	}
	waittest.Eventually(t, time.Minute, "it serves again", func() bool { return kubernetesEndpoints(t, clients[0]) == 3 })

	// Deleting a dead server's Node removes it from the cluster.
	killProa(t, all[2])
	waittest.Eventually(t, time.Minute, "its node is deleted", func() bool { // a write may be on its way to the dead leader
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		err := clients[0].CoreV1().Nodes().Delete(ctx, "third", metav1.DeleteOptions{})
		return err == nil || apierrors.IsNotFound(err)
	})
	waittest.Eventually(t, time.Minute, "the third server is no longer a member", func() bool {
		status, err := all[0].Status(t.Context())
		return err == nil && len(status.Servers) == 2
	})
	// A running server removes itself, and the first continues alone.
	if err := all[1].Down(t.Context(), true); err != nil {
		t.Fatal(err)
	}
	status, err = all[0].Status(t.Context())
	if err != nil || len(status.Servers) != 1 {
		t.Errorf("servers %v, %v", status.Servers, err)
	}
	if _, err := clients[0].CoreV1().ConfigMaps("default").Create(t.Context(), &v1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: "alone"}}, metav1.CreateOptions{}); err != nil {
		t.Error(err)
	}
}

// killProa sends SIGKILL to a node's proa process.
func killProa(t testing.TB, c *cluster.Cluster) {
	t.Helper()
	status, err := c.Status(t.Context())
	if err != nil || status.PID == 0 {
		t.Fatalf("proa does not run: %v", err)
	}
	if err := syscall.Kill(status.PID, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
}

// TestScaleServersUpAndDown checks that no write fails and no pod restarts while servers join and leave.
func TestScaleServersUpAndDown(t *testing.T) {
	s := alone(t)
	s.apply(busybox("stays", shell, ""))
	before := s.ready("stays").Status.ContainerStatuses[0]
	ctx, stop := context.WithCancel(t.Context())
	var writing sync.WaitGroup
	var longest time.Duration
	writing.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(10 * time.Millisecond) {
			began := time.Now()
			_, err := s.client.CoreV1().ConfigMaps("default").Create(ctx, &v1.ConfigMap{ObjectMeta: metav1.ObjectMeta{GenerateName: "w"}}, metav1.CreateOptions{})
			if err != nil && ctx.Err() == nil {
				t.Errorf("a write failed: %v", err)
			}
			longest = max(longest, time.Since(began))
		}
	})
	defer writing.Wait()
	defer stop()
	others := []*cluster.Cluster{onMachine(t), onMachine(t)}
	for i, c := range others {
		if err := c.JoinAsServer(t.Context(), s.cluster, fmt.Sprint("other-", i)); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range others {
		if err := c.Down(t.Context(), true); err != nil {
			t.Fatal(err)
		}
	}
	stop()
	writing.Wait()
	t.Logf("the slowest write took %v", longest)
	if after := s.ready("stays").Status.ContainerStatuses[0]; after.ContainerID != before.ContainerID {
		t.Errorf("the pod was restarted: %+v", after)
	}
}

// TestRecoverFromQuorumLoss checks how the last of three servers behaves without a quorum, and that it can be
// recovered as a single-server cluster.
func TestRecoverFromQuorumLoss(t *testing.T) {
	parallelUnlessWireGuard(t)
	s, others := alone(t), []*cluster.Cluster{onMachine(t), onMachine(t)}
	s.apply(busybox("stays", shell, ""))
	before := s.ready("stays").Status.ContainerStatuses[0]
	for i, c := range others {
		if err := c.JoinAsServer(t.Context(), s.cluster, fmt.Sprint("other-", i)); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range others {
		killProa(t, c)
	}
	s.contains(s.kubectl("get", "--raw", "/api/v1/pods?resourceVersion=0"), "stays")
	s.proa(s.cluster, "why stays", "Running")
	s.proa(s.cluster, "recover")
	s.apply(busybox("after", shell, on(s.pod("stays").Spec.NodeName, "")))
	s.ready("after")
	if after := s.ready("stays").Status.ContainerStatuses[0]; after.ContainerID != before.ContainerID {
		t.Errorf("the pod was restarted: %+v", after)
	}
}
