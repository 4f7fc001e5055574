// Package podwait names the reasons for which a node agent waits for a pod or acts on it. The agent reports them
// alongside its messages, so that a diagnosis does not depend on their wording.
package podwait

// Reason classifies a wait, an action or a decision. The values are stored, and sent between releases.
type Reason string

// Reasons for a wait.
const (
	Step          Reason = "Step" // an ordinary step of starting or stopping
	InitContainer Reason = "InitContainer"
	PostStartHook Reason = "PostStartHook"
	Resize        Reason = "Resize" // the node lacks the capacity
	Finalizers    Reason = "Finalizers"
)

// Failures that are retried after a back-off.
const (
	Exited        Reason = "Exited"
	PullFailed    Reason = "PullFailed"
	MountFailed   Reason = "MountFailed"
	SandboxFailed Reason = "SandboxFailed"
	StartFailed   Reason = "StartFailed"
	ActionFailed  Reason = "ActionFailed" // any other action
)

// Failures for which a container is stopped.
const (
	LivenessFailed  Reason = "LivenessFailed"
	StartupFailed   Reason = "StartupFailed"
	PostStartFailed Reason = "PostStartFailed"
)

// Cause is the machine-readable form of a wait.
type Cause struct {
	Reason   Reason `json:"reason,omitempty"`
	Message  string `json:"message,omitempty"`  // the error, for a failure
	Target   string `json:"target,omitempty"`   // the image of PullFailed, or the action of ActionFailed
	ExitCode int32  `json:"exitCode,omitempty"` // of Exited
}
