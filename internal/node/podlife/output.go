package podlife

import (
	"time"

	v1 "k8s.io/api/core/v1"
)

// Output is the result of Decide.
type Output struct {
	Memory  Memory // must be persisted before the actions start
	Phase   Phase
	Actions []Action // to be started now, in parallel
	Cancel  []string // IDs of actions in flight that are no longer needed
	Events  []Event
	// WakeAt is when Decide must be called again at the latest. Zero means that only a new
	// observation, outcome or change of the desired state can change anything.
	WakeAt time.Time
	// Log has an entry for each action and each change of state, with its reason.
	Log []LogEntry
	// Waits is what the pod waits for now, for `proa why`.
	Waits []Wait
	// Forget means that neither the API object nor anything on the node is left.
	Forget bool
}

// LogEntry is one line of a pod's decision log.
type LogEntry struct {
	At      time.Time `json:"at"`
	Phase   Phase     `json:"phase"`
	Subject string    `json:"subject,omitempty"` // container or volume; "": the pod
	What    string    `json:"what"`
	Why     string    `json:"why"`
}

// Wait is something that the pod waits for.
type Wait struct {
	Subject string    `json:"subject,omitempty"`
	For     string    `json:"for"`
	Until   time.Time `json:"until,omitzero"`
	// Hint suggests what the user can do about it, where that is not obvious.
	Hint string `json:"hint,omitempty"`
}

// Event is recorded in the API about the pod or one of its containers.
type Event struct {
	Warning   bool
	Reason    string
	Message   string
	Container string
}

// Kind is the type of an action.
type Kind string

// The kinds of actions, roughly in the order of a pod's life. CreateSandbox sets up
// the pod's network and StopSandbox tears it down, as the CRI defines.
const (
	EnsureCgroup    Kind = "EnsureCgroup"
	MountVolumes    Kind = "MountVolumes"
	PrepareClaims   Kind = "PrepareClaims"
	CreateSandbox   Kind = "CreateSandbox"
	PullImage       Kind = "PullImage" // ensures that the image is present, by the pull policy
	StartContainer  Kind = "StartContainer"
	RunHook         Kind = "RunHook"
	ResizePod       Kind = "ResizePod"
	StopContainer   Kind = "StopContainer"
	RemoveContainer Kind = "RemoveContainer"
	StopSandbox     Kind = "StopSandbox"
	RemoveSandbox   Kind = "RemoveSandbox"
	UnmountVolumes  Kind = "UnmountVolumes"
	UnprepareClaims Kind = "UnprepareClaims"
	RemoveCgroup    Kind = "RemoveCgroup"
	RemoveData      Kind = "RemoveData"
	DeleteAPIObject Kind = "DeleteAPIObject"
)

// HookName is one of the two lifecycle hooks.
type HookName string

const (
	PostStart HookName = "PostStart"
	PreStop   HookName = "PreStop"
)

// Action describes something to do, as plain data.
type Action struct {
	ID   string // stable, so that an action in flight is not started again
	Kind Kind
	Why  string

	Container   string        // name in the spec
	ContainerID string        // of an instance that exists
	SandboxID   string        // to start in, stop, or remove
	Attempt     uint32        // of the sandbox or the instance to create
	Image       string        // to pull, as in the spec
	ImageRef    string        // to start, as returned by the pull
	Volume      string        // image volume that the image is pulled for
	Hook        HookName      // to run
	Grace       time.Duration // until KILL, or the hook's timeout (0: none)
	KeepLogs    bool          // RemoveContainer: keep the log until the pod is deleted
	// CgroupAllocation is what the pod's cgroup is set to: EnsureCgroup applies it (nil:
	// the spec's resources), ResizePod changes it to Target.
	CgroupAllocation, Target *Allocation
	Resizes                  []ContainerResize // ResizePod: the containers that change
}

// ContainerResize is a running container whose resources are changed to those of the spec.
type ContainerResize struct {
	Container, ContainerID string
	From                   v1.ResourceRequirements
}

// Cancelled is the Reason in the outcome of an action that was canceled.
const Cancelled = "Cancelled"

// Outcome reports how an action ended. It holds what can't be observed afterwards: errors, durations, and the success
// of actions whose effect nothing reports (see the package comment).
type Outcome struct {
	Action Action
	At     time.Time
	// Reason and Message describe a failure; for containers Reason is the reason of
	// the waiting state.
	Failed          bool
	Reason, Message string
	// Hint suggests a remedy, for `proa why`.
	Hint string
	// Messages has one entry for each failed volume; each becomes an event.
	Messages []string
	// Results of PullImage.
	ImageRef  string
	Pulled    bool // false: the image was present already
	PullTime  time.Duration
	TotalTime time.Duration
	ImageSize uint64
	// Results of StartContainer.
	Created, Started bool
	ContainerID      string
	// RetryNow marks a message that belongs to no action: failed actions are to be retried immediately, because the
	// cause of the failure may be gone.
	RetryNow bool
	// AddedImage also marks such a message: the image with this name in the spec has arrived on the node.
	AddedImage string
}
