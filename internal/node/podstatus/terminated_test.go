package podstatus

import (
	"testing"

	v1 "k8s.io/api/core/v1"

	"github.com/proa-project/proa/internal/node/podlife"
)

// TestLostContainerKeepsItsReportedTermination checks that the API's exit code stays when the node has lost its
// record of a pod that has terminated.
func TestLostContainerKeepsItsReportedTermination(t *testing.T) {
	ended := v1.ContainerStatus{Name: "c", State: v1.ContainerState{Terminated: &v1.ContainerStateTerminated{ExitCode: 5, Reason: "Error"}}}
	pod := &v1.Pod{
		Spec:   v1.PodSpec{Containers: []v1.Container{{Name: "c"}, {Name: "other"}}},
		Status: v1.PodStatus{Phase: v1.PodFailed, ContainerStatuses: []v1.ContainerStatus{ended}},
	}
	s := Generate(Input{Pod: pod, Memory: podlife.Memory{Terminal: &podlife.TerminalStatus{Phase: v1.PodFailed}}})
	for i, want := range []int32{5, 137} {
		if got := s.ContainerStatuses[i].State.Terminated; got == nil || got.ExitCode != want {
			t.Errorf("%s: %+v, want exit code %d", s.ContainerStatuses[i].Name, got, want)
		}
	}
}
