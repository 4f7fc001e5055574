package podlife

import (
	"fmt"
	"time"

	"github.com/proa-project/proa/internal/kube/saturate"
)

// enforceDeadline stops a pod that has been active for longer than activeDeadlineSeconds.
func (d *decision) enforceDeadline() {
	s := d.in.Pod.Spec.ActiveDeadlineSeconds
	if s == nil || d.mem.Stop != nil {
		return
	}
	at := d.mem.StartTime.Add(saturate.Seconds(*s))
	if d.in.Now.Before(at) {
		d.wakeAt(at)
		return
	}
	const message = "Pod was active on the node longer than the specified deadline"
	d.event(false, "", "DeadlineExceeded", message)
	d.beginStop(StopDeadline, "DeadlineExceeded", message, d.gracePeriod(),
		fmt.Sprintf("activeDeadlineSeconds %d exceeded, counted from %s", *s, d.mem.StartTime.UTC().Format(time.RFC3339)))
}
