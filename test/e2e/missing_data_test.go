package e2e

import (
	"os"
	"strings"
	"testing"
)

// A node that finds a claim's directory gone holds the claim, with its own permissions, until the user gives the data up.
func TestLostDirectoryHoldsItsClaim(t *testing.T) {
	t.Parallel()
	s := alone(t)
	s.apply(`{"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "data", "namespace": "default"},
"spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Mi"}}}}`)
	volumes := "  volumes: [{name: v, persistentVolumeClaim: {claimName: data}}]"
	s.apply(busybox("db", "trap exit TERM; touch /v/file; echo began; sleep 3600 & wait", volumes) +
		"    volumeMounts: [{name: v, mountPath: /v}]\n")
	s.ready("db")
	s.logs("db", "began")
	dir := s.kubectl("get", "pv", "-o", "jsonpath={.items[0].spec.local.path}{.items[0].spec.hostPath.path}")
	if !strings.HasPrefix(dir, s.cluster.Data+"/") {
		t.Fatalf("the volume is in %q", dir)
	}

	s.check(s.cluster.Down(t.Context(), false))
	s.check(os.RemoveAll(dir))
	up(t, s.cluster)
	s.shows("Pending", "get", "pvc", "data", "-o", "jsonpath={.status.phase}")
	s.contains(proaOn(t, s.cluster, "volume", "ls"), "DataMissing")
	if _, err := os.Stat(dir); err == nil {
		t.Fatal("the node has made an empty directory")
	}

	s.kubectl("annotate", "pvc", "data", "proa.dev/start-empty=true")
	s.shows("Bound", "get", "pvc", "data", "-o", "jsonpath={.status.phase}")
	s.until("the pod has written to the empty volume", func() bool {
		_, err := os.Stat(dir + "/file")
		return err == nil
	})
}
