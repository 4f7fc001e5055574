package cgroup

import (
	"errors"
	"math"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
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
		if err := tree.LimitAll(amounts("cpu=2 memory="+strconv.FormatInt(limit, 10)), nil); err != nil {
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

// amounts parses "name=quantity …".
func amounts(text string) v1.ResourceList {
	list := v1.ResourceList{}
	for field := range strings.FieldsSeq(text) {
		name, amount, _ := strings.Cut(field, "=")
		list[v1.ResourceName(name)] = resource.MustParse(amount)
	}
	return list
}

func TestAllocatableIsEnforcedAgainstTheHost(t *testing.T) {
	tree, root := openV2(t)
	if err := tree.LimitAll(amounts("cpu=8 memory=1000 pid=500"), amounts("cpu=1 memory=100 pid=50")); err != nil {
		t.Fatal(err)
	}
	check(t, root, map[string]string{
		"proa-x/cpu.weight": "274", "proa-x/kubepods/cpu.weight": "274", "proa-x/kubepods/memory.max": "900", "proa-x/kubepods/pids.max": "450",
	})
}

func TestHugePagesAreLimitedAboveContainers(t *testing.T) {
	tree, root := openV2(t)
	for _, file := range []string{"hugetlb.2MB.max", "hugetlb.2MB.rsvd.max", "hugetlb.1GB.max"} {
		if err := os.WriteFile(filepath.Join(root, tree.base, file), []byte("max"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	pod := burstable()
	pod.Spec.Containers[0].Resources.Requests = amounts("cpu=1 hugepages-2Mi=2Mi")
	if err := errors.Join(tree.LimitAll(amounts("hugepages-2Mi=4Mi"), nil), tree.Ensure(pod, limits)); err != nil {
		t.Fatal(err)
	}
	for dir, want := range map[string]string{tree.base: "4194304", tree.Parent(pod): "2097152"} {
		check(t, root+dir, map[string]string{"hugetlb.2MB.max": want, "hugetlb.2MB.rsvd.max": want, "hugetlb.1GB.max": "0"})
	}
	if err := tree.LimitAll(amounts("hugepages-2Mi=6Mi"), amounts("hugepages-2Mi=4Mi hugepages-1Gi=1Gi")); err != nil {
		t.Fatal(err)
	}
	check(t, root+tree.base, map[string]string{"hugetlb.2MB.max": "2097152", "hugetlb.1GB.max": "0"})
	if err := tree.limitHugePages(tree.base, amounts("hugepages-2Mi=1e30")); err != nil {
		t.Fatal(err)
	}
	check(t, root+tree.base, map[string]string{"hugetlb.2MB.max": strconv.FormatInt(math.MaxInt64, 10)})
}
