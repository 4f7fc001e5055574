package podlife

import (
	"fmt"
	"time"

	"github.com/proa-project/proa/internal/kube/saturate"
)

const (
	reasonDeadline  = "DeadlineExceeded"
	messageDeadline = "Pod was active on the node longer than the specified deadline"
)

// activeDeadline returns when the pod's activeDeadlineSeconds expire, if the field is set.
func (d *decision) activeDeadline() (at time.Time, set bool) {
	s := d.in.Pod.Spec.ActiveDeadlineSeconds
	if s == nil {
		return time.Time{}, false
	}
	return d.mem.StartTime.Add(saturate.Seconds(*s)), true
}

// enforceDeadline stops a pod that has been active for longer than activeDeadlineSeconds.
func (d *decision) enforceDeadline() {
	at, set := d.activeDeadline()
	if !set || d.mem.Stop != nil {
		return
	}
	if d.in.Now.Before(at) {
		d.wakeAt(at)
		return
	}
	d.event(false, "", reasonDeadline, messageDeadline)
	d.beginStop(StopDeadline, reasonDeadline, messageDeadline, d.gracePeriod(),
		fmt.Sprintf("activeDeadlineSeconds %d exceeded, counted from %s", *d.in.Pod.Spec.ActiveDeadlineSeconds, d.mem.StartTime.UTC().Format(time.RFC3339)))
}
