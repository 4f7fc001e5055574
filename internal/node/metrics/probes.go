package metrics

import "github.com/proa-project/proa/internal/node/probe"

// probeResults maps probe verdicts to the label values in the kubelet's metrics.
var probeResults = map[probe.Verdict]string{probe.Success: "successful", probe.Failure: "failed", probe.Unknown: "unknown"}

// ProbeAttempted records the result and duration of one probe attempt.
func (m *Metrics) ProbeAttempted(a probe.Attempt) {
	m.Probed(Probe{
		Type: string(a.Kind), Container: a.Container, Pod: a.Pod.Name, Namespace: a.Pod.Namespace, PodUID: string(a.Pod.UID),
	}, probeResults[a.Verdict], a.Took)
}
