package podstatus

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"

	"github.com/proa-project/proa/internal/node/podlife"
)

func TestTheRestartCountRisesOnlyWhenTheNewInstanceHasStarted(t *testing.T) {
	in := Input{
		Pod:      &v1.Pod{Spec: v1.PodSpec{RestartPolicy: v1.RestartPolicyAlways, Containers: []v1.Container{{Name: "app"}}}},
		Observed: up(exit("app", 0, 1)), Memory: remember("app", podlife.ContainerMemory{Waiting: &podlife.Waiting{Reason: "CrashLoopBackOff"}}), Now: start,
	}
	in.Previous, in.Memory = Generate(in), podlife.Memory{}
	for state, want := range map[podlife.InstanceState]int32{podlife.InstanceCreated: 0, podlife.InstanceRunning: 1} {
		next := run("app", 1)
		next.State = state
		in.Observed = up(next, exit("app", 0, 1))
		if got := Generate(in).ContainerStatuses[0]; got.RestartCount != want {
			t.Errorf("%s: %+v", state, got)
		}
	}
}

func TestARestartIsReportedAfterItsPostStartHook(t *testing.T) {
	for _, waiting := range []*podlife.Waiting{nil, {Reason: "PostStartHookError"}, {Reason: "CrashLoopBackOff"}} {
		in := Input{
			Pod:      &v1.Pod{Spec: v1.PodSpec{RestartPolicy: v1.RestartPolicyAlways, Containers: []v1.Container{{Name: "app"}}}},
			Observed: up(exit("app", 0, 1)), Memory: remember("app", podlife.ContainerMemory{Waiting: waiting}), Now: start,
		}
		in.Previous = Generate(in)
		hook := &podlife.Hook{Attempt: 1}
		in.Observed, in.Memory = up(run("app", 1), exit("app", 0, 1)), remember("app", podlife.ContainerMemory{Hook: hook})
		if diff := cmp.Diff(in.Previous.ContainerStatuses, Generate(in).ContainerStatuses); diff != "" {
			t.Errorf("after %+v, the status changed during the hook:\n%s", waiting, diff)
		}
		deleted := in
		deleted.Memory.Stop = &podlife.Stop{}
		if got := Generate(deleted).ContainerStatuses[0]; got.RestartCount != 1 {
			t.Errorf("after %+v, in a deleted pod: %+v", waiting, got)
		}
		hook.Done = true
		if got := Generate(in).ContainerStatuses[0]; got.RestartCount != 1 || got.State.Running == nil {
			t.Errorf("after %+v and the hook: %+v", waiting, got)
		}
	}
}

func TestAStaticPodReportsThatItsInitContainerWasRemoved(t *testing.T) {
	done := exit("init", 0, 0)
	pod := &v1.Pod{Spec: v1.PodSpec{InitContainers: []v1.Container{{Name: "init"}}, Containers: []v1.Container{{Name: "app"}}}}
	pod.Annotations = map[string]string{podlife.AnnotationSource: "file"}
	for removed, observed := range map[bool]podlife.Observed{true: up(run("app", 0)), false: up(run("app", 0), done)} {
		s := Generate(Input{Pod: pod, Observed: observed, Memory: remember("init", podlife.ContainerMemory{Last: &done}), Now: start})
		if got := s.InitContainerStatuses[0].State.Terminated; strings.HasPrefix(got.Message, "Unable to get init container status") != removed {
			t.Errorf("removed %v: %+v", removed, got)
		}
	}
}
