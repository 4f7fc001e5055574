package e2e

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/proa-project/proa/internal/cluster/state/control"
	"github.com/proa-project/proa/test/lib/cluster"
	"github.com/proa-project/proa/test/lib/fixture"
	"github.com/proa-project/proa/test/lib/harness"
)

// localNodes is a session on a cluster with three nodes on this host.
type localNodes struct {
	*fixture.Session
	server string
}

func TestLocalNodes(t *testing.T) {
	t.Parallel()
	c := fixture.NewCluster(t, "--nodes", "3", "--max-pods", "77", "--node-name", "server", "--node-labels", "only=server")
	harness.Check(t, fixture.ProvideCredentials(c.Data))
	s := localNodes{fixture.OnCluster(t, c), "server"}
	s.haveTheServersSettings()
	s.connectTheirPods()
	s.observeFailures()
	s.rejectInvalidChanges()
	s.keepPodsWhenProcessesExit()
	s.keepVolumes()
	s.leaveNothingAfterAKill()
}

// do runs a command of proa that must succeed.
func (s localNodes) do(args ...string) string {
	s.Helper()
	out, err := s.Cluster.Proa(s.Context(), args...)
	if err != nil {
		s.Fatal(err)
	}
	return out
}

// deny runs a command of proa that must fail with a message.
func (s localNodes) deny(message string, args ...string) {
	s.Helper()
	if out, err := s.Cluster.Proa(s.Context(), args...); err == nil || !strings.Contains(out, message) {
		s.Errorf("proa %v must fail with %q: %v\n%s", args, message, err, out)
	}
}

func (s localNodes) list() map[string]control.LocalNode {
	s.Helper()
	var listed struct{ Nodes []control.LocalNode }
	if err := json.Unmarshal([]byte(s.do("node", "list", "-o", "json")), &listed); err != nil {
		s.Fatal(err)
	}
	byName := map[string]control.LocalNode{}
	for _, n := range listed.Nodes {
		byName[n.Name] = n
	}
	return byName
}

func (s localNodes) killNode(name string) (pid int) {
	s.Helper()
	if pid = s.list()[name].PID; pid == 0 || syscall.Kill(pid, syscall.SIGKILL) != nil {
		s.Fatalf("node %s is not running", name)
	}
	return pid
}

// prints waits until a script in a pod prints want.
func (s localNodes) prints(pod, script, want string) {
	s.Helper()
	s.Until(fmt.Sprintf("%q in pod %s prints %q", script, pod, want), func() bool {
		out, err := s.Cluster.Kubectl(s.Context(), "exec", pod, "--", "timeout", "5", "sh", "-c", script)
		return err == nil && strings.TrimSpace(out) == want
	})
}

func (s localNodes) noTraceOf(name string) {
	s.Helper()
	node := &cluster.Cluster{Data: filepath.Join(s.Cluster.Data, "nodes", name)}
	if left := node.Leftovers(); left != "" {
		s.Errorf("node %s has left:\n%s", name, left)
	}
	if tables, err := exec.Command("nft", "list", "tables").Output(); err != nil || strings.Contains(string(tables), node.ID()) {
		s.Errorf("node %s has left tables: %v\n%s", name, err, tables)
	}
}

func (s localNodes) haveTheServersSettings() {
	const row = `{range .items[*]}{.metadata.name} {.status.conditions[?(@.type=="Ready")].status} {.status.capacity.pods} {.metadata.labels.only};{end}`
	s.Contains(s.Kubectl("get", "nodes", "-o", "jsonpath="+row), "server True 77 server;worker-1 True 77 ;worker-2 True 77 ;")
	s.Apply(fixture.Busybox("host", "hostname",
		fixture.On("worker-1", "  hostNetwork: true\n  restartPolicy: Never"))) // from the mirror on the host's loopback
	s.Ended("host")
	s.Contains(s.Kubectl("logs", "host"), "worker-1")
}

func (s localNodes) connectTheirPods() {
	s.Apply(fixture.Busybox("web", fixture.Httpd, fixture.On("worker-1", "")) + "---" +
		strings.Replace(fixture.OneWeb, "{name: NAME", "{name: web", 1) +
		"---" + fixture.Busybox("near", fixture.Shell, fixture.On(s.server, "")) + "---" +
		fixture.Busybox("far", fixture.Shell, fixture.On("worker-2", "")))
	addr := s.Ready("web").Status.PodIP
	for _, from := range []string{"near", "far"} {
		s.Ready(from)
		s.prints(from, "wget -qO- http://"+addr+":8080 && wget -qO- http://web", "web\nweb")
	}
}

func (s localNodes) rejectInvalidChanges() {
	s.deny("already has a node", "node", "add", s.server)
	s.deny("the server's own", "node", "remove", s.server)
	s.deny("no local node", "node", "remove", "..")
	s.deny("from 1 to", "up", "--nodes", "0")
	s.deny("could not reach", "token", "create")
	s.deny("was not added", "node", "add", "bad", "--node-labels", "no-value")
	s.noTraceOf("bad")
	direct := localNodes{Session: &fixture.Session{T: s.T,
		Cluster: &cluster.Cluster{Binary: s.Cluster.Binary, Data: s.list()["worker-1"].DataDir}}}
	direct.deny("is a local node", "up")
	direct.deny("is a local node", "down", "--purge")
	s.Contains(s.do("up", "--nodes", "2"), "keeps its 3 nodes")
}

func (s localNodes) keepPodsWhenProcessesExit() {
	s.Kubectl("exec", "web", "--", "sh", "-c", "echo same >/www/index.html") // a new container would not have it
	killed := s.killNode("worker-1")
	s.Until("the node runs again", func() bool { n := s.list()["worker-1"]; return n.State == control.NodeRunning && n.PID != killed })
	s.Contains(s.do("restart"), "local nodes worker-1, worker-2 are Ready")
	s.prints("far", "wget -qO- http://web", "same")
}

const localNodeVolume = `
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}
---
apiVersion: v1
kind: Pod
metadata: {name: writer}
spec:
  nodeSelector: {zone: east}
  containers: [{name: c, image: "imported.test/app:1", imagePullPolicy: Never, command: [sleep, "3600"], volumeMounts: [{name: data, mountPath: /data}]}]
  volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]
`

// keepVolumes also covers imported images, on nodes that are running, added later, or stopped.
func (s localNodes) keepVolumes() {
	archive := fixture.BusyboxArchive(s)
	s.do("image", "import", archive, "--name", "imported.test/app:1")
	s.Contains(s.do("image", "ls", "--node", "worker-2"), "imported.test/app")
	s.do("node", "add", "east", "--node-labels", "zone=east")
	s.Apply(localNodeVolume)
	s.Ready("writer")
	s.Kubectl("exec", "writer", "--", "sh", "-c", "echo kept >/data/file")
	s.deny("claim default/data", "node", "remove", "east")
	s.prints("writer", "cat /data/file", "kept")

	s.do("node", "stop", "east")
	s.noTraceOf("east")
	s.do("image", "import", archive, "--name", "imported.test/later:1")
	s.do("down")
	s.noTraceOf("worker-1")
	s.Contains(s.do(append([]string{"up"}, cluster.EvictForMemory...)...), "local nodes worker-1, worker-2 are Ready", "east stays stopped")
	s.prints("far", "wget -qO- http://web", "web")
	s.do("node", "start", "east")
	s.prints("writer", "cat /data/file", "kept")
	s.Contains(s.do("image", "ls", "--node", "east"), "imported.test/later")

	s.Contains(s.do("node", "remove", "east", "--delete-volumes"), "claim default/data")
	s.noTraceOf("east")
	s.Contains(s.Rejected("get", "node/east", "pod/writer"), `"east" not found`, `"writer" not found`)
	s.Kubectl("delete", "pvc", "data")
	s.Until("the volume is gone", func() bool { return s.Kubectl("get", "pv", "-o", "name") == "" })
}

func (s localNodes) leaveNothingAfterAKill() {
	s.killNode(s.server)
	s.do("down", "--purge")
	s.noTraceOf("worker-1")
	s.noTraceOf("worker-2")
	const provided = "credential-providers credential-providers.yaml registries.yaml" // before the first start
	if left, _ := fs.Glob(os.DirFS(s.Cluster.Data), "*"); strings.Join(left, " ") != provided {
		s.Errorf("the purge left %q, want %s", left, provided)
	}
}
