package execute

import (
	"testing"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/proa-project/proa/internal/node/podlife"
)

type recordedCgroup struct {
	Cgroups
	memory int64
	used   uint64
}

func (c *recordedCgroup) Ensure(_ *v1.Pod, r *runtimeapi.LinuxContainerResources) error {
	c.memory = r.MemoryLimitInBytes
	return nil
}

func (c *recordedCgroup) MemoryUsage(*v1.Pod) (uint64, error) { return c.used, nil }

func limited(memory string) *v1.Pod {
	limits := v1.ResourceList{v1.ResourceMemory: resource.MustParse(memory)}
	return &v1.Pod{Spec: v1.PodSpec{Containers: []v1.Container{{Name: "a", Resources: v1.ResourceRequirements{Limits: limits}}}}}
}

func TestARestartDuringAResizeKeepsTheLargerPodLimit(t *testing.T) {
	for from, to := range map[string]string{"32Mi": "128Mi", "128Mi": "32Mi"} {
		cgroup := &recordedCgroup{}
		e := &Executor{Config: Config{Cgroups: cgroup}}
		err := e.ensureCgroup(Request{Pod: limited(to), Action: podlife.Action{CgroupAllocation: podlife.AllocationOf(limited(from))}})
		if err != nil || cgroup.memory != 128<<20 {
			t.Errorf("from %s to %s: the limit is %d, %v", from, to, cgroup.memory, err)
		}
	}
}

func TestARevertedResizeShrinksThePodOnlyIfItsUsageFits(t *testing.T) {
	cgroup := &recordedCgroup{used: 64 << 20}
	e := &Executor{Config: Config{Cgroups: cgroup}}
	r := Request{Pod: limited("32Mi"), Action: podlife.Action{
		CgroupAllocation: podlife.AllocationOf(limited("32Mi")), Attempted: []*podlife.Allocation{podlife.AllocationOf(limited("128Mi"))},
	}}
	if err := e.ensureCgroup(r); err != nil || cgroup.memory != 128<<20 {
		t.Errorf("after a restart: the limit is %d, %v", cgroup.memory, err)
	}
	if err := e.resize(t.Context(), r); err == nil || cgroup.memory != 128<<20 {
		t.Errorf("with too much in use: the limit is %d, %v", cgroup.memory, err)
	}
	cgroup.used = 1 << 20
	if err := e.resize(t.Context(), r); err != nil || cgroup.memory != 32<<20 {
		t.Errorf("with little in use: the limit is %d, %v", cgroup.memory, err)
	}
}
