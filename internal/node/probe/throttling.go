package probe

import (
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"

	"github.com/proa-project/proa/internal/kube/observation"
)

// cfsPeriod is the period in which the kernel enforces CPU limits.
const cfsPeriod = 100 * time.Millisecond

// Throttling records the probes that time out while their container is at its CPU limit. The zero value does nothing.
type Throttling struct {
	// Periods returns in how many CFS periods a container and its pod have been throttled.
	Periods func(pod *v1.Pod, containerID string) (container, wholePod int64)
	Record  observation.Recorder
}

// watch covers one attempt, and the returned function ends it. Only an attempt that reaches half of its timeout reads the
// cgroups. A timeout is recorded if the container was throttled in half of the periods from then on.
func (t Throttling) watch(pod *v1.Pod, container, id string, kind Kind, timeout time.Duration) (done func(Verdict)) {
	if t.Record == nil {
		return func(Verdict) {}
	}
	began, halfway := time.Now(), make(chan [2]int64, 1)
	timer := time.AfterFunc(timeout/2, func() {
		own, whole := t.Periods(pod, id)
		halfway <- [2]int64{own, whole}
	})
	return func(verdict Verdict) {
		if timer.Stop() || verdict == Success || time.Since(began) < timeout {
			return
		}
		before, limit := <-halfway, observation.CPULimit(pod, container)
		if own, whole := t.Periods(pod, id); limit != "" && max(own-before[0], whole-before[1]) >= int64(timeout/4/cfsPeriod) {
			f := observation.Failure{Kind: observation.Throttled, Container: container, Name: strings.ToLower(string(kind)), Limit: limit}
			t.Record(observation.PodOf(pod), observation.Once(f, time.Now()))
		}
	}
}
