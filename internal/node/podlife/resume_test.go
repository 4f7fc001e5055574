package podlife

import "testing"

func TestReadinessSurvivesAFailedAttemptAfterARestart(t *testing.T) {
	w := newWorld(nil)
	w.pod = parsePod(t, []string{"containers: [{name: app, readinessProbe: {exec: {command: [check]}}}]"})
	w.settle()
	w.command(t, []string{"probe app Readiness Success 1/1"})
	w.command(t, []string{"crash"})
	for i, verdict := range []struct{ reported, want Verdict }{{Unknown, Success}, {Failure, Failure}} {
		w.probes = append(w.probes, ProbeResult{
			Container: "app", ContainerID: w.live("app").ID, Kind: Readiness, Verdict: verdict.reported, Attempt: Failure, Run: i + 1, Threshold: 2,
		})
		w.settle()
		if got := w.memory.Containers["app"].Probe.Readiness.Verdict; got != verdict.want {
			t.Errorf("after %d failures: got %q, want %q", i+1, got, verdict.want)
		}
	}
}

func TestResumeStatic(t *testing.T) {
	for kind, want := range map[StopKind]bool{StopRejected: true, StopEvicted: true, StopCompleted: false} {
		if got := (Memory{Stop: &Stop{Kind: kind}}).ResumeStatic().Stop == nil; got != want {
			t.Errorf("%s: runs again = %t, want %t", kind, got, want)
		}
	}
}
