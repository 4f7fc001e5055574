package podstatus

import (
	"testing"

	v1 "k8s.io/api/core/v1"

	"github.com/proa-project/proa/internal/node/podlife"
)

func TestTerminalPodIsNotReadyToStartContainers(t *testing.T) {
	in := Input{Observed: up(exit("c", 0, 0)), Memory: podlife.Memory{Terminal: &podlife.TerminalStatus{Phase: v1.PodSucceeded}}}
	if c := readyToStartContainers(in); c.Status != v1.ConditionFalse {
		t.Errorf("condition = %+v, although the sandbox is about to stop", c)
	}
}
