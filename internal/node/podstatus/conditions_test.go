package podstatus

import (
	"slices"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"

	"github.com/proa-project/proa/internal/node/podlife"
)

func TestRebaseKeepsWhatControllersWrote(t *testing.T) {
	evicted := v1.PodCondition{Type: v1.DisruptionTarget, Status: "True", Reason: v1.PodReasonTerminationByKubelet}
	status := v1.PodStatus{Conditions: []v1.PodCondition{{Type: "changed", Status: "False"}, {Type: "removed"}, evicted, {Type: v1.PodReady, Status: "True"}}}
	stored := v1.PodStatus{Conditions: []v1.PodCondition{{Type: "added"}, {Type: "changed", Status: "True"}, {Type: v1.PodReady}, {Type: v1.PodResizePending}}}
	want := []v1.PodCondition{{Type: "added"}, {Type: "changed", Status: "True"}, evicted, {Type: v1.PodReady, Status: "True"}}
	if got := Rebase(status, &stored).Conditions; !slices.Equal(got, want) {
		t.Errorf("got %v", got)
	}
}

func TestReadyWithAGateOnInitialized(t *testing.T) {
	const spec = "{readinessGates: [{conditionType: Initialized}], containers: [{name: app}]}"
	for want, stop := range map[v1.ConditionStatus]*podlife.Stop{v1.ConditionTrue: nil, v1.ConditionFalse: {Kind: podlife.StopDeadline}} {
		all := statusOf(t, spec, up(run("app", 0)), podlife.Memory{Stop: stop}).Conditions
		if got := all[conditionIndex(all, v1.PodReady)]; got.Status != want {
			t.Errorf("stop %v: got %v", stop, got)
		}
	}
}

func TestStaleConditionsInTheAPIAreReplaced(t *testing.T) {
	in := Input{Pod: &v1.Pod{}, Now: time.Unix(100, 0), Memory: podlife.Memory{Stop: &podlife.Stop{Kind: podlife.StopEvicted}}}
	if got := disruptionTarget(in, []v1.PodCondition{{Type: v1.DisruptionTarget, Status: "False"}}); len(got) != 1 || got[0].Status != "True" {
		t.Errorf("got %v", got)
	}
	ready := v1.PodCondition{Type: v1.PodReady, Status: "True"}
	in.Pod.Status.Conditions, in.Previous.Conditions = []v1.PodCondition{ready}, []v1.PodCondition{{Type: v1.PodReady, Status: "False"}}
	if got := withTransitionTime(in, ready).LastTransitionTime; !got.Time.Equal(in.Now) {
		t.Errorf("transition at %v", got)
	}
}

func TestATerminatedPodWithoutASandbox(t *testing.T) {
	for want, stopped := range map[string][]string{"pod sandbox is not ready": {"removed"}, "no pod sandbox exists": nil} {
		memory := podlife.Memory{Terminal: &podlife.TerminalStatus{Phase: v1.PodFailed}, StoppedSandboxes: stopped}
		if got := readyToStartContainers(Input{Memory: memory}).Message; got != want {
			t.Errorf("stopped sandboxes %v: got %q, want %q", stopped, got, want)
		}
	}
}
