package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/proa-project/proa/test/lib/cluster"
)

func TestBackupRestoresAgentVolumes(t *testing.T) {
	parallelUnlessWireGuard(t)
	s, _, second := twoNodes(t)
	proa := func(c *cluster.Cluster, succeeds bool, args ...string) string {
		t.Helper()
		out, err := c.Proa(t.Context(), args...)
		if (err == nil) != succeeds {
			t.Fatalf("proa %v: %v\n%s", args, err, out)
		}
		return out
	}
	s.apply(`{"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "far", "namespace": "default"},
"spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Mi"}}}}`)
	s.apply(busybox("far", shell, on("second", "  volumes: [{name: v, persistentVolumeClaim: {claimName: far}}]")) + "    volumeMounts: [{name: v, mountPath: /v}]\n")
	s.ready("far")
	s.kubectl("exec", "far", "--", "sh", "-c", "echo precious >/v/file")
	dir := t.TempDir()
	whole, own, exported, partial := dir+"/whole", dir+"/own", dir+"/exported", dir+"/partial"
	proa(s.cluster, true, "backup", whole)
	proa(second, true, "backup", own)
	proa(s.cluster, true, "restore", whole, "--volumes", "--node", "second", "--export", exported)
	s.contains(proa(second, false, "restore", whole, "--volumes"), "proa down")

	s.contains(proa(second, true, "down", "--purge"), "Deleting the data of this node's volumes", "pvc-")
	s.contains(proa(s.cluster, false, "backup", partial), "(claim default/far) on node second", "--allow-partial")
	if _, err := os.Stat(partial); err == nil {
		t.Error("a partial backup was written")
	}
	s.contains(proa(s.cluster, false, "backup", whole, "--allow-partial"), "has a better copy")
	s.contains(proa(s.cluster, true, "backup", partial, "--allow-partial"), "NOT in the backup", "default/far")

	for _, file := range []string{whole, own, exported} {
		proa(second, true, "down", "--purge")
		proa(second, true, "restore", file, "--volumes", "--node", "second")
		if found, _ := filepath.Glob(second.Data + "/storage/*/file"); len(found) != 1 || read(second.Data, "pki/ca.key") != "" {
			t.Errorf("%s restored %v, or keys", file, found)
		}
	}
	s.kubectl("delete", "pod", "far", "--force")
	s.kubectl("delete", "node", "second")
	if err := second.Join(t.Context(), s.cluster, "second"); err != nil {
		t.Fatal(err)
	}
	importBusybox(t, second)
	s.apply(busybox("again", shell, "  volumes: [{name: v, persistentVolumeClaim: {claimName: far}}]") + "    volumeMounts: [{name: v, mountPath: /v}]\n")
	s.ready("again")
	if got := strings.TrimSpace(s.kubectl("exec", "again", "--", "cat", "/v/file")); got != "precious" {
		t.Errorf("the volume has %q", got)
	}
}
