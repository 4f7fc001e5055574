package e2e

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	v1 "k8s.io/api/core/v1"

	"github.com/proa-project/proa/test/lib/cluster"
	"github.com/proa-project/proa/test/lib/harness"
)

// alone returns a session on a dedicated cluster, for tests that kill it. settings is the node's configuration.
func alone(t *testing.T, settings ...string) *session {
	t.Helper()
	c := newCluster(t)
	for _, content := range settings {
		if err := os.WriteFile(filepath.Join(c.Data, "kubelet.yaml"), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return onCluster(t, c)
}

// aloneAsHost is like alone, but the pods have the host's paths, and so can share files with the test.
func aloneAsHost(t *testing.T) *session {
	t.Helper()
	return onCluster(t, newCluster(t, cluster.HostsPaths))
}

// onCluster is a session on a cluster that runs for the test.
func onCluster(t *testing.T, c *cluster.Cluster) *session {
	t.Helper()
	s := &session{t, c, harness.Start(t, c), "default"}
	t.Cleanup(s.describeFailure)
	return s
}

func up(t *testing.T, c *cluster.Cluster) {
	t.Helper()
	if err := c.Up(t.Context()); err != nil {
		t.Fatal(err)
	}
}

// While the server is killed and restarted, running pods continue, exit codes are kept, and deleted pods are removed.
func TestPodsSurviveServerKill(t *testing.T) {
	t.Parallel()
	s := alone(t)
	s.apply(busybox("lives", "i=0; while :; do i=$((i+1)); echo line $i; sleep 0.1; done", ""))
	s.apply(busybox("ends", "sleep 777003; exit 5", "  restartPolicy: Never"))
	before := s.ready("lives")
	s.ready("ends")
	status, err := s.cluster.Status(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	pid := s.kubectl("exec", "lives", "--", "sh", "-c", "cat /proc/1/stat | cut -d' ' -f22")
	if err := syscall.Kill(status.PID, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Kill(process(s, "sleep", "777003"), syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	s.until("the container has exited", func() bool { return !running("sleep 777003; exit 5") })
	up(t, s.cluster)
	if again := s.kubectl("exec", "lives", "--", "sh", "-c", "cat /proc/1/stat | cut -d' ' -f22"); again != pid {
		t.Errorf("process 1 began at %s, before the kill at %s", again, pid)
	}
	after := s.ready("lives")
	if after.Status.ContainerStatuses[0].RestartCount != 0 || after.Status.ContainerStatuses[0].ContainerID != before.Status.ContainerStatuses[0].ContainerID {
		t.Errorf("restarted: %v", after.Status.ContainerStatuses[0])
	}
	if p := s.ended("ends"); p.Status.Phase != v1.PodFailed || p.Status.ContainerStatuses[0].State.Terminated.ExitCode != 5 {
		t.Errorf("the exit code is lost: %v", p.Status.ContainerStatuses)
	}
	for i, line := range strings.Split(strings.TrimSpace(s.kubectl("logs", "lives")), "\n") {
		if line != fmt.Sprintf("line %d", i+1) {
			t.Fatalf("line %d of the log is %q: there is a gap", i+1, line)
		}
	}
	s.kubectl("delete", "pod", "lives", "--grace-period=1")
	s.gone("lives")
}

// `down` followed by `up` affects pods like a host reboot.
func TestPodsRestartAfterDownAndUp(t *testing.T) {
	t.Parallel()
	s := alone(t)
	s.apply(busybox("back", "echo began; sleep 3600", ""))
	s.apply(busybox("done", "echo finished", "  restartPolicy: Never"))
	before := s.ready("back")
	s.logs("back", "began")
	s.ended("done")
	if err := s.cluster.Down(t.Context(), false); err != nil {
		t.Fatal(err)
	}
	if left := s.cluster.Leftovers(); left != "" {
		t.Errorf("down left behind:\n%s", left)
	}
	up(t, s.cluster)
	after := s.await("back", "runs again", func(p *v1.Pod) bool {
		return condition(p, v1.PodReady) == v1.ConditionTrue && p.Status.ContainerStatuses[0].ContainerID != before.Status.ContainerStatuses[0].ContainerID
	})
	if after.UID != before.UID || after.Status.ContainerStatuses[0].RestartCount != 1 {
		t.Errorf("after down and up: UID %s, %d restarts; want %s, 1", after.UID, after.Status.ContainerStatuses[0].RestartCount, before.UID)
	}
	s.logs("back", "began")
	// The runtime has lost the previous containers, but their logs remain.
	s.contains(s.kubectl("logs", "back", "--previous"), "began")
	s.contains(s.kubectl("logs", "done"), "finished")
}

func TestPodsSurviveKeeperKill(t *testing.T) {
	t.Parallel()
	s := alone(t)
	s.apply(busybox("kept", "i=0; while :; do i=$((i+1)); echo line $i; sleep 0.1; done", ""))
	before := s.ready("kept")
	status, err := s.cluster.Status(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if err := syscall.Kill(status.KeeperPID, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	s.until("exec works again", func() bool {
		out, err := s.cluster.Kubectl(t.Context(), "exec", "kept", "--", "echo", "here")
		return err == nil && strings.Contains(out, "here")
	})
	after := s.ready("kept")
	if after.Status.ContainerStatuses[0].RestartCount != 0 || after.Status.ContainerStatuses[0].ContainerID != before.Status.ContainerStatuses[0].ContainerID {
		t.Errorf("restarted: %v", after.Status.ContainerStatuses[0])
	}
}

// A pod whose sandbox is lost is set up again, init containers included.
func TestPodIsRecreatedAfterPauseIsKilled(t *testing.T) {
	t.Parallel()
	s := begin(t)
	s.apply(`
apiVersion: v1
kind: Pod
metadata: {name: lost, namespace: NAMESPACE}
spec:
  shareProcessNamespace: true
  terminationGracePeriodSeconds: 1
  initContainers: [{name: i, image: "busybox:1.28", command: ["true"]}]
  containers: [{name: c, image: "busybox:1.28", command: [sleep, "3600"]}]
`)
	before := s.ready("lost")
	s.contains(s.kubectl("exec", "lost", "-c", "c", "--", "ps"), "/pause")
	// The pause process adopts the orphans in the pod's PID namespace.
	pid := pauseOf(t, s.kubectl("exec", "lost", "-c", "c", "--", "readlink", "/proc/self/ns/net"))
	if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	after := s.await("lost", "runs again", func(p *v1.Pod) bool {
		return condition(p, v1.PodReady) == v1.ConditionTrue && p.Status.ContainerStatuses[0].ContainerID != before.Status.ContainerStatuses[0].ContainerID
	})
	if after.Status.InitContainerStatuses[0].ContainerID == before.Status.InitContainerStatuses[0].ContainerID {
		t.Error("the init container did not run again")
	}
}

// pauseOf finds the pause process in a network namespace, named as readlink does.
func pauseOf(t *testing.T, namespace string) int {
	t.Helper()
	paths, _ := filepath.Glob("/proc/[0-9]*/ns/net")
	for _, p := range paths {
		link, _ := os.Readlink(p)
		comm, _ := os.ReadFile(filepath.Join(filepath.Dir(filepath.Dir(p)), "comm"))
		if link == strings.TrimSpace(namespace) && strings.TrimSpace(string(comm)) == "pause" {
			var pid int
			_, _ = fmt.Sscan(filepath.Base(filepath.Dir(filepath.Dir(p))), &pid)
			return pid
		}
	}
	t.Fatalf("no pause process in %s", namespace)
	return 0
}

func TestAPortInUseIsNamed(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	l, err := net.Listen("tcp", ":0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	c.Port = l.Addr().(*net.TCPAddr).Port
	err = c.Up(t.Context())
	if err == nil || !strings.Contains(err.Error(), "already in use") || !strings.Contains(err.Error(), "--api-port") {
		t.Errorf("got %v, want the port and the remedy", err)
	}
}

func TestStatusOfTheSharedCluster(t *testing.T) {
	t.Parallel()
	s, err := shared.Status(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if !s.Ready || s.PID == 0 || s.KeeperPID == 0 || s.Node == "" || s.APIServer == "" || s.Kubeconfig == "" || s.Version == "" {
		t.Errorf("status %+v", s)
	}
}

// running reports whether any process has text in its command line.
func running(text string) bool { return len(processes(text)) > 0 }

// processes returns the processes whose command line contains text, as ps shows them.
func processes(text string) (found []string) {
	paths, _ := filepath.Glob("/proc/[0-9]*/cmdline")
	for _, p := range paths {
		if data, _ := os.ReadFile(p); strings.Contains(string(data), text) {
			stat, _ := os.ReadFile(filepath.Join(filepath.Dir(p), "stat"))
			found = append(found, fmt.Sprintf("%s: %q", stat, data))
		}
	}
	return found
}
