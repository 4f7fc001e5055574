package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/proa-project/proa/internal/runtime/keeper/keepertest"
)

const runtimeClass = `
apiVersion: node.k8s.io/v1
kind: RuntimeClass
metadata: {name: %[1]s}
handler: %[1]s
`

// A RuntimeClass runs a pod with another OCI runtime, here crun. Unknown handlers are rejected, as with containerd.
func TestRuntimeClass(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	handlers := fmt.Sprintf("handlers: {crun: {path: %s}}\n", keepertest.Crun(t))
	if err := os.WriteFile(filepath.Join(c.Data, "runtimes.yaml"), []byte(handlers), 0o600); err != nil {
		t.Fatal(err)
	}
	s := onCluster(t, c)
	s.apply(fmt.Sprintf(runtimeClass, "crun") + "---" + fmt.Sprintf(runtimeClass, "nowhere"))
	s.apply(busybox("other", "echo printed; sleep 3600", "  runtimeClassName: crun"))
	s.apply(busybox("refused", "sleep 3600", "  runtimeClassName: nowhere"))
	s.ready("other")
	s.logs("other", "printed")
	s.contains(s.kubectl("exec", "other", "--", "sh", "-c", "echo inside"), "inside")
	// The OCI runtime's state directory shows which runtime runs the pod.
	if found, err := filepath.Glob(filepath.Join(c.Data, "node/transient/bundles/state/*")); err != nil || len(found) != 1 {
		t.Errorf("containers that crun lists: %v, %v", found, err)
	}
	s.until("the event of the unknown handler", func() bool {
		events := s.kubectl("get", "events", "--field-selector", "involvedObject.name=refused,reason=FailedCreatePodSandBox", "-o", "jsonpath={.items[*].message}")
		return events != ""
	})
	s.describes("refused", `no runtime for "nowhere" is configured`)
	s.kubectl("delete", "pod", "other", "refused", "--grace-period=1")
	s.gone("other")
}
