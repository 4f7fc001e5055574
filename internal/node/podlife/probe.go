package podlife

import (
	"time"

	"k8s.io/apimachinery/pkg/types"
)

// ProbeKind is the type of a container's probe.
type ProbeKind string

// The three probes of a container.
const (
	Startup   ProbeKind = "Startup"
	Liveness  ProbeKind = "Liveness"
	Readiness ProbeKind = "Readiness"
)

// Verdict is the result of a probe after its thresholds are applied.
type Verdict string

// Probe verdicts. Unknown means that the probe has neither succeeded nor failed yet.
const (
	Unknown Verdict = ""
	Success Verdict = "Success"
	Failure Verdict = "Failure"
)

// ProbeResult is the result of one probe attempt. The prober sends one when the verdict changes,
// and for every attempt that did not succeed, since each of those is reported as an event.
type ProbeResult struct {
	UID         types.UID
	Container   string
	ContainerID string // CRI container ID; results of older instances are dropped
	Kind        ProbeKind

	// Verdict is the result after successThreshold and failureThreshold.
	Verdict Verdict
	// Attempt is the result of this attempt alone; Unknown if the prober itself failed.
	Attempt Verdict
	// Warning marks a success that is reported as a ProbeWarning event.
	Warning bool
	// Output explains the result, such as "HTTP probe failed with statuscode: 503".
	Output string
	// Run is the number of consecutive attempts with this result. Threshold is the number needed to
	// change the verdict.
	Run, Threshold int
	At             time.Time
}
