package cgroup

import (
	"math"
	"os"
	"path/filepath"
	"testing"

	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
)

func openV2(t *testing.T) (*Tree, string) {
	root := t.TempDir()
	if err := os.WriteFile(filepath.Join(root, "cgroup.controllers"), nil, 0o644); err != nil {
		t.Fatal(err)
	}
	return open(t, root), root
}

func TestAllPodsShareALimit(t *testing.T) {
	tree, root := openV2(t)
	for file, content := range map[string]string{"memory.current": "700\n", "memory.stat": "active_file 1\ninactive_file 200\n"} {
		if err := os.WriteFile(filepath.Join(root, tree.base, file), []byte(content), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	for limit, content := range map[int64]string{1000: "1000", 0: "max"} {
		if err := tree.LimitAll(2000, limit); err != nil {
			t.Fatal(err)
		}
		check(t, root, map[string]string{tree.base + "/memory.max": content, tree.base + "/cpu.weight": "79"})
		if got, used, ok := tree.AllMemory(); ok != (limit > 0) || ok && (got != limit || used != 500) {
			t.Errorf("limit %d: got %d, %d, %v", limit, got, used, ok)
		}
	}
}

func TestHugeCPULimitIsClampedToKernelMaximum(t *testing.T) {
	tree, root := openV2(t)
	if err := tree.Ensure(burstable(), &runtimeapi.LinuxContainerResources{CpuQuota: math.MaxInt64}); err != nil {
		t.Fatal(err)
	}
	check(t, root, map[string]string{tree.Parent(burstable()) + "/cpu.max": "17592186044415 100000"})
}
