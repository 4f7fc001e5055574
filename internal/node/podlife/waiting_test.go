package podlife

import "testing"

func TestACreatedContainerShowsOnlyItsOwnStartFailure(t *testing.T) {
	for action, want := range map[string]bool{"start:app:1": false, "start:app:2": true} {
		out := Decide(Input{
			Pod:      parsePod(t, []string{"containers: [{name: app}]"}),
			Observed: Observed{Known: true, Instances: []Instance{{ID: "app-1", Name: "app", Attempt: 1, State: InstanceCreated}}},
			InFlight: map[string]Action{action: {ID: action, Kind: StartContainer, Container: "app"}},
			Memory:   Memory{Admitted: true, Containers: map[string]ContainerMemory{"app": {StartFailure: &Waiting{Reason: "RunContainerError"}}}},
		})
		if got := out.Memory.Containers["app"].Waiting; (got != nil) != want {
			t.Errorf("during %s: waiting is %+v, want a failure: %v", action, got, want)
		}
	}
}
