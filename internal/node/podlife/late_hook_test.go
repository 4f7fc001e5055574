package podlife

import (
	"slices"
	"testing"
)

func TestAHookThatFailsAfterItsContainerWasReplacedIsReported(t *testing.T) {
	out := Decide(Input{
		Pod:      parsePod(t, []string{"containers: [{name: app, lifecycle: {postStart: {exec: {command: [setup]}}}}]"}),
		Observed: Observed{Known: true, Instances: []Instance{{ID: "app-1", Name: "app", Attempt: 1, State: InstanceRunning}}},
		Memory:   Memory{Admitted: true, Containers: map[string]ContainerMemory{"app": {Hook: &Hook{Attempt: 1}}}},
		Outcomes: []Outcome{{Action: Action{Kind: RunHook, Hook: PostStart, Container: "app", ContainerID: "app-0"}, Failed: true}},
	})
	if !slices.ContainsFunc(out.Events, func(e Event) bool { return e.Reason == "FailedPostStartHook" }) {
		t.Errorf("events: %+v", out.Events)
	}
	if app := out.Memory.Containers["app"]; app.Hook.Done || app.StartFailure != nil {
		t.Errorf("the new container is blamed: %+v, %+v", app.Hook, app.StartFailure)
	}
}
