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

func TestMainContainersStayWaitingIfInitSucceedsWhileStopping(t *testing.T) {
	ended := []v1.ContainerStatus{{Name: "main", State: v1.ContainerState{Terminated: &v1.ContainerStateTerminated{ExitCode: 137}}}}
	for name, c := range map[string]struct {
		initialized string
		reported    []v1.ContainerStatus
		waiting     bool
	}{
		"while stopping":                 {waiting: true},
		"before stopping":                {initialized: "sandbox"},
		"already reported as terminated": {reported: ended},
	} {
		s := Generate(Input{
			Pod: &v1.Pod{
				Spec:   v1.PodSpec{InitContainers: []v1.Container{{Name: "init"}}, Containers: []v1.Container{{Name: "main"}}},
				Status: v1.PodStatus{ContainerStatuses: c.reported},
			},
			Observed: podlife.Observed{Instances: []podlife.Instance{{ID: "1", Name: "init", State: podlife.InstanceExited}}},
			Memory:   podlife.Memory{InitializedSandbox: c.initialized, Terminal: &podlife.TerminalStatus{Phase: v1.PodFailed}},
		})
		if got := s.ContainerStatuses[0].State; (got.Waiting != nil) != c.waiting {
			t.Errorf("%s: state %+v, want waiting: %t", name, got, c.waiting)
		}
	}
}
