package podlife

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"

	"github.com/proa-project/proa/internal/kube/podwait"
)

var failureReasons = map[Kind]podwait.Reason{MountVolumes: podwait.MountFailed, CreateSandbox: podwait.SandboxFailed}

// waitForRetry reports the last failure of an action. The time is that of the next attempt, or zero while that runs.
func (d *decision) waitForRetry(a Action, r Retry, until time.Time) {
	d.waitFor(a.Container, fmt.Sprintf("another attempt at %s, which failed: %s", a.Kind, r.Message), until)
	d.cause(podwait.Cause{Reason: cmp.Or(failureReasons[a.Kind], podwait.ActionFailed), Message: r.Message, Target: string(a.Kind)})
	d.hint(r.Hint)
}

// waitForStartRetry is waitForRetry for the start of a container.
func (d *decision) waitForStartRetry(v *containerState, until time.Time) {
	f := v.mem.StartFailure
	d.waitFor(v.spec.Name, "another attempt to start it, which failed: "+f.Message, until)
	d.cause(podwait.Cause{Reason: podwait.StartFailed, Message: f.Message})
	d.hint(f.Hint)
}

// reportRunningRetries keeps a failure visible during the next attempt, so that a diagnosis does not depend on when it
// is made. A pull carries its last failure in its action; see requestPull.
func (d *decision) reportRunningRetries() {
	running := slices.AppendSeq(slices.Clone(d.out.Actions), maps.Values(d.in.InFlight))
	slices.SortFunc(running, func(a, b Action) int { return strings.Compare(a.ID, b.ID) })
	for _, a := range running {
		if r, failed := d.mem.Retries[a.ID]; failed && !slices.Contains(d.out.Cancel, a.ID) {
			d.waitForRetry(a, r, time.Time{})
		}
	}
	if d.mem.Stop != nil {
		return
	}
	for _, v := range d.containers {
		isStarting := func(a Action) bool {
			isMounted := func(m v1.VolumeMount) bool { return m.Name == a.Volume }
			return (a.Kind == PullImage || a.Kind == StartContainer) &&
				(a.Container == v.spec.Name || slices.ContainsFunc(v.spec.VolumeMounts, isMounted))
		}
		failed := v.mem.StartRetry.Failures > 0 && v.mem.StartFailure != nil && !v.running()
		if failed && slices.ContainsFunc(running, isStarting) {
			d.waitForStartRetry(v, time.Time{})
		}
	}
}
