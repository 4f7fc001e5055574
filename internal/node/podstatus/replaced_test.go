package podstatus

import (
	"testing"

	v1 "k8s.io/api/core/v1"

	"github.com/proa-project/proa/internal/node/podlife"
)

// The API server would reject every later status of the pod, in which the container runs again.
func TestReplacedContainerIsNotReportedAsTerminated(t *testing.T) {
	for _, policy := range []v1.RestartPolicy{v1.RestartPolicyNever, v1.RestartPolicyOnFailure} {
		old := exit("app", 0, 0)
		in := Input{
			Pod:      &v1.Pod{Spec: v1.PodSpec{RestartPolicy: policy, Containers: []v1.Container{{Name: "app"}}}},
			Observed: up(old), Memory: remember("app", podlife.ContainerMemory{Replaced: podlife.ReplacedInstance{ID: old.ID}}), Now: start,
		}
		s := Generate(in)
		if c := s.ContainerStatuses[0]; c.State.Waiting == nil || c.LastTerminationState.Terminated == nil || s.Phase != v1.PodRunning {
			t.Errorf("%s: %s, %+v", policy, s.Phase, c)
		}
		in.Memory.Stop = &podlife.Stop{Kind: podlife.StopDeleted}
		if c := Generate(in).ContainerStatuses[0]; c.State.Terminated == nil {
			t.Errorf("%s, stopping: %+v", policy, c)
		}
	}
}
