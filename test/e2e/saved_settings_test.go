package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/proa-project/proa/test/cluster"
)

func TestSettingsAreAppliedSavedAndRolledBack(t *testing.T) {
	c, err := cluster.New(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(filepath.Dir(c.Data), "proa.yaml")
	text := fmt.Sprintf(`apiVersion: proa.dev/v1alpha1
kind: Cluster
max-pods: 17
manifest-url-header: ["X-Key:s3cret"]
images: ["%s/team/app:1"]
registries:
  docker.io: {mirrors: ["http://%s"], mirrorOnly: true}
  "%[1]s": {username: user, password: secret}
`, private.Host, registry.Host)
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	c.Args = append(c.Args, "-f", file)
	s := onCluster(t, c)
	proa := func(succeeds bool, line string) string {
		t.Helper()
		out, err := c.Proa(t.Context(), strings.Fields(line)...)
		if (err == nil) != succeeds || strings.Contains(out, "s3cret") {
			t.Fatalf("proa %s: %v\n%s", line, err, out)
		}
		return out
	}
	serverPID := func() int {
		status, _ := c.Status(t.Context())
		return status.PID
	}
	hasCapacity := func(pods string) {
		t.Helper()
		s.until("the node takes "+pods+" pods", func() bool { return s.kubectl("get", "nodes", "-o=jsonpath={..capacity.pods}") == pods })
	}
	hasCapacity("17")
	s.contains(proa(true, "image ls"), "team/app")
	s.apply(busybox("lives", shell, ""))
	container, first := s.ready("lives").Status.ContainerStatuses[0].ContainerID, serverPID()
	if args := read(fmt.Sprint("/proc/", first), "cmdline"); strings.Contains(args, "s3cret") {
		t.Errorf("every user can read %q", args)
	}
	s.contains(s.kubectl("get", "--raw", "/api/v1/nodes/"+s.pod("lives").Spec.NodeName+"/proxy/configz"), "X-Key")

	up(t, c)
	proa(true, "up")
	s.contains(proa(false, "up --node-name=other"), "Nothing was changed")
	if serverPID() != first {
		t.Error("the server was restarted without a change")
	}

	s.contains(proa(true, "up --max-pods=18"), "to apply --max-pods=18 (")
	hasCapacity("18")
	before := proa(true, "settings")
	s.contains(before, "max-pods: 18")
	s.contains(proa(false, "up --max-pods=19 --pod-mtu=1400 --reset=registries --audit-policy-file="+file), "is running with its previous settings")
	_, takenPort, _ := strings.Cut(registry.Host, ":")
	s.contains(proa(false, "up --registry="+takenPort), "the registry is not available")
	if after := proa(true, "settings"); after != before {
		t.Errorf("a failed start changed the settings from\n%s\nto\n%s", before, after)
	}
	if now := s.ready("lives").Status.ContainerStatuses[0]; now.ContainerID != container {
		t.Errorf("the container was restarted: %v", now)
	}

	if err := os.Remove(filepath.Join(c.Data, "settings.json")); err != nil { // as if an older release had started it
		t.Fatal(err)
	}
	proa(true, "down")
	proa(true, "up")
	s.contains(read(fmt.Sprint("/proc/", serverPID()), "cmdline"), "--max-pods=18")
	s.contains(proa(true, "up --reset=max-pods"), "No longer using --max-pods=18")
	hasCapacity("110")
}
