package podlife

import (
	"time"

	v1 "k8s.io/api/core/v1"

	"github.com/proa-project/proa/internal/kube/podwait"
)

// Output is the result of Decide.
type Output struct {
	Memory  Memory // new pod state; must be persisted before the actions start
	Phase   Phase
	Actions []Action // to be started now, in parallel
	Cancel  []string // IDs of actions in flight that are no longer needed
	Events  []Event
	// WakeAt is the latest time at which Decide must be called again. Zero means that no call is needed
	// until the input changes.
	WakeAt time.Time
	// Log has an entry for each action and each change of state, with its reason.
	Log []LogEntry
	// Waits lists the conditions that currently block the pod, for `proa why`.
	Waits []Wait
	// Forget is true once the API object and all of the pod's resources on the node are gone.
	Forget bool
}

// LogEntry is one line of a pod's decision log.
type LogEntry struct {
	At      time.Time      `json:"at"`
	Phase   Phase          `json:"phase"`
	Subject string         `json:"subject,omitempty"` // container or volume name; "" for the pod itself
	What    string         `json:"what"`
	Why     string         `json:"why"`
	Reason  podwait.Reason `json:"reason,omitempty"`
}

// Wait describes a condition that blocks the pod or one of its containers.
type Wait struct {
	podwait.Cause
	Subject string    `json:"subject,omitempty"`
	For     string    `json:"for"`
	Until   time.Time `json:"until,omitzero"`
	// Hint optionally suggests how the user can resolve the wait.
	Hint string `json:"hint,omitempty"`
}

// Event describes a Kubernetes event for the pod or one of its containers.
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
	PullImage       Kind = "PullImage" // pulls the image if imagePullPolicy requires it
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

// Action describes an operation for package execute to perform.
type Action struct {
	ID   string // stable, so that an action in flight is not started again
	Kind Kind
	Why  string
	// Reason classifies Why, if a diagnosis depends on it.
	Reason podwait.Reason

	Container   string            // container name in the spec
	ContainerID string            // ID of an existing container
	SandboxID   string            // sandbox to stop, remove or start the container in
	Attempt     uint32            // attempt number of the new sandbox or container
	Image       string            // image to pull, as named in the spec
	ImageRef    string            // image to run, as returned by the pull
	Volume      string            // image volume that the image is pulled for
	VolumeRefs  map[string]string // pulled image reference for each image volume, by volume name
	Hook        HookName          // lifecycle hook to run
	Grace       time.Duration     // time until KILL, or the hook's timeout (0 means none)
	KeepLogs    bool              // RemoveContainer: keep the log until the pod is deleted
	// CgroupAllocation holds the resources currently applied to the pod's cgroup. EnsureCgroup applies the larger of
	// them and the resources in the pod spec. Target holds the new resources for ResizePod.
	CgroupAllocation, Target *Allocation
	// Attempted accompanies CgroupAllocation; see Memory.Attempted.
	Attempted []*Allocation
	Resizes   []ContainerResize // ResizePod: the containers that change
}

// ContainerResize identifies a running container to resize to the resources in its spec. From holds its current resources.
type ContainerResize struct {
	Container, ContainerID string
	From                   v1.ResourceRequirements
}

// Cancelled is the Reason in the outcome of an action that was canceled.
const Cancelled = "Cancelled"

// Outcome is the result of an action. It carries information that querying the runtime cannot provide: errors,
// durations, and whether actions outside the runtime, such as mounting volumes, succeeded.
type Outcome struct {
	Action Action
	At     time.Time
	// Failed is true if the action failed, and Reason and Message then describe why. For a container, Reason becomes
	// state.waiting.reason in its status.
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
	// RetryNow requests an immediate retry of all failed actions, because the cause of the failure may be gone. Such an
	// Outcome is only a notification and has no Action.
	RetryNow bool
	// AddedImage, if set, names an image (as written in the pod spec) that has just appeared on the node, or whose
	// pull secrets have changed. Such an Outcome is only a notification and has no Action.
	AddedImage string
}
