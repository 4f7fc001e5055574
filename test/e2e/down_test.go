package e2e

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
)

// saver needs more than the minimum grace period after its stop signal, and then reads from a Service, by name.
const saver = `
apiVersion: v1
kind: Pod
metadata: {name: saver}
spec:
  nodeName: worker-1
  terminationGracePeriodSeconds: 120
  volumes: [{name: out, hostPath: {path: %q}}]
  containers:
  - name: c
    image: busybox:1.28
    command:
    - sh
    - -c
    - |
      trap 'sleep 3; echo saved $(nc -w 2 peer 80 </dev/null) >>/out/log; exit' TERM
      echo started >/out/log; sleep 9999 & wait
    volumeMounts: [{name: out, mountPath: /out}]
    lifecycle: {preStop: {exec: {command: [sh, -c, 'echo hook >>/out/log']}}}
---
apiVersion: v1
kind: Pod
metadata: {name: peer, labels: {app: peer}}
spec:
  nodeName: worker-1
  priorityClassName: system-node-critical
  containers: [{name: c, image: "busybox:1.28", command: [sh, -c, 'trap exit TERM; nc -ll -p 80 -e echo hello & wait']}]
---
{apiVersion: v1, kind: Service, metadata: {name: peer}, spec: {selector: {app: peer}, ports: [{port: 80}]}}
`

func TestDownStopsPodsGracefully(t *testing.T) {
	t.Parallel()
	s := aloneAsHost(t)
	s.proa(s.cluster, "node add worker-1")
	out := t.TempDir()
	log := func() string {
		text, _ := os.ReadFile(filepath.Join(out, "log")) // it may not exist yet
		return string(text)
	}
	awaitSaver := func() {
		t.Helper()
		s.until("the pod has started and reaches its peer", func() bool {
			reply, _ := s.cluster.Kubectl(t.Context(), "exec", "saver", "--", "nc", "-w", "2", "peer", "80")
			return log() == "started\n" && reply == "hello\n"
		})
	}
	expect := func(what, want string) {
		t.Helper()
		if got := log(); !strings.HasPrefix(got, want) {
			t.Errorf("after %s, the pod has written %q, want %q", what, got, want)
		}
	}
	s.apply(fmt.Sprintf(saver, out))
	awaitSaver()

	s.proa(s.cluster, "down", "Waiting for pods to stop", "default/saver")
	expect("down", "started\nhook\nsaved hello\n")

	up(t, s.cluster)
	awaitSaver()
	status, err := s.cluster.Status(t.Context())
	s.check(err)
	s.check(syscall.Kill(status.PID, syscall.SIGKILL))
	s.proa(s.cluster, "down", "default/saver")
	expect("down with a dead server", "started\nhook\nsaved")
}

func TestTheWaitForPodsCanBeShortened(t *testing.T) {
	t.Parallel()
	s := aloneAsHost(t)
	s.proa(s.cluster, "node add worker-1")
	stubborn := func(name, node string) {
		manifest := busybox(name, "sleep 3600", "  nodeName: "+node)
		s.apply(strings.Replace(manifest, "terminationGracePeriodSeconds: 1", "terminationGracePeriodSeconds: 3600", 1))
		s.ready(name)
	}
	stubborn("first", "worker-1")
	s.proa(s.cluster, "node stop worker-1 --grace 1s", "is stopped")

	s.proa(s.cluster, "node add worker-2")
	stubborn("second", "worker-2")
	down, awaitLine := startDown(s)
	awaitLine("default/second")
	s.check(down.Process.Signal(os.Interrupt))
	awaitLine("Ctrl-C again")
	time.Sleep(time.Second) // an immediate signal counts as a copy of the first
	s.check(down.Process.Signal(os.Interrupt))
	awaitLine("the cluster's state stays")
	s.check(down.Wait())
}

// A pod that exits with 0 on its stop signal has not completed its work, even if nothing cleans up after it.
func TestKilledDownStillStopsTheCluster(t *testing.T) {
	t.Parallel()
	s, out := aloneAsHost(t), t.TempDir()
	script := "trap 'until [ -e /out/go ]; do sleep 0.1; done; exit 0' TERM; echo trapped; sleep 3600 & wait"
	manifest := busybox("job", script, "  restartPolicy: OnFailure\n  volumes: [{name: out, hostPath: {path: "+out+"}}]")
	manifest += "    volumeMounts: [{name: out, mountPath: /out}]\n"
	s.apply(strings.Replace(manifest, "terminationGracePeriodSeconds: 1", "terminationGracePeriodSeconds: 3600", 1))
	s.ready("job")
	s.logs("job", "trapped")
	status, err := s.cluster.Status(t.Context())
	s.check(err)

	down, awaitLine := startDown(s)
	awaitLine("default/job")
	s.check(down.Process.Kill())
	_ = down.Wait() // it was killed
	s.check(os.WriteFile(filepath.Join(out, "go"), nil, 0o644))
	s.until("the server has exited", func() bool {
		arguments, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", status.PID))
		return len(arguments) == 0
	})

	up(t, s.cluster)
	s.await("job", "runs again", func(p *v1.Pod) bool {
		return p.Status.Phase == v1.PodRunning && p.Status.ContainerStatuses[0].RestartCount == 1
	})
}

// startDown starts `proa down`, and returns a function that reads its output up to a line with the given text.
func startDown(s *session) (down *exec.Cmd, awaitLine func(text string)) {
	down = exec.CommandContext(s.Context(), s.cluster.Binary, "down", "--data-dir", s.cluster.Data)
	output, err := down.StdoutPipe()
	s.check(err)
	down.Stderr = down.Stdout
	s.check(down.Start())

	lines := bufio.NewScanner(output)
	return down, func(text string) {
		s.Helper()
		for lines.Scan() {
			s.Log(lines.Text())
			if strings.Contains(lines.Text(), text) {
				return
			}
		}
		s.Fatalf("proa down has exited without printing %q", text)
	}
}
