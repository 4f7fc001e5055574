package podlife

import (
	"maps"
	"time"

	v1 "k8s.io/api/core/v1"

	"github.com/proa-project/proa/internal/kube/podwait"
)

// Memory is the part of a pod's state that must survive a restart of the agent and can't be
// observed in the runtime. It is stored as JSON.
type Memory struct {
	Phase     Phase           `json:"phase,omitempty"`
	StartTime time.Time       `json:"startTime,omitzero"` // when the node first saw the pod
	Admitted  bool            `json:"admitted,omitempty"`
	Stop      *Stop           `json:"stop,omitempty"`
	Terminal  *TerminalStatus `json:"end,omitempty"`
	// Restore is the value of pods.RestoredAnnotation to which this state belongs.
	Restore string `json:"restore,omitempty"`

	// InitializedSandbox is the sandbox in which all init containers have completed.
	InitializedSandbox string `json:"initialized,omitempty"`
	// StoppedSandboxes lists the sandboxes that were stopped successfully, so their networks are released.
	StoppedSandboxes []string `json:"stoppedSandboxes,omitempty"`
	// LostSandbox is the last sandbox for which a SandboxChanged event was recorded.
	LostSandbox string `json:"lostSandbox,omitempty"`

	// Allocated holds the resources allocated to the pod, or nil before admission. CgroupAllocation holds the resources
	// last applied to the pod's cgroup, or nil before the cgroup exists.
	Allocated        *Allocation `json:"allocated,omitempty"`
	CgroupAllocation *Allocation `json:"sized,omitempty"`
	// Attempted holds the other allocations that actions may have applied in part since CgroupAllocation was applied.
	// The pod's cgroup may have grown for them. The slice is never modified in place.
	Attempted []*Allocation `json:"attempted,omitempty"`
	// ResizePending and ResizeInProgress are the pod conditions of the same names. Pending means that the resources in the
	// spec are not allocated yet. InProgress means that they are allocated but not applied yet.
	ResizePending    *ResizeCondition `json:"resizePending,omitempty"`
	ResizeInProgress *ResizeCondition `json:"resizing,omitempty"`

	RestartAll    *RestartAll                `json:"restartAll,omitempty"`
	ObjectDeleted bool                       `json:"deleted,omitempty"` // the API server has accepted the deletion
	DataRemoved   bool                       `json:"dataGone,omitempty"`
	Containers    map[string]ContainerMemory `json:"containers,omitempty"`
	Volumes       map[string]ImageMemory     `json:"volumes,omitempty"` // image volumes
	Retries       map[string]Retry           `json:"retries,omitempty"` // by action ID
}

// ResizeCondition holds the state of a PodResizePending or PodResizeInProgress condition.
type ResizeCondition struct {
	Reason     string    `json:"reason,omitempty"`
	Message    string    `json:"message,omitempty"`
	Generation int64     `json:"generation,omitempty"` // pod generation that requested the resize
	Since      time.Time `json:"since"`
}

// ResumeStatic returns the state to use for a static pod after an agent restart. If the pod was rejected, evicted or
// stopped by a node shutdown, its state is reset so that it goes through admission again. Static pods need this because
// no controller replaces them.
func (m Memory) ResumeStatic() Memory {
	if m.Stop == nil || m.Stop.Kind != StopEvicted && m.Stop.Kind != StopRejected {
		return m
	}
	fresh := Memory{Containers: map[string]ContainerMemory{}}
	for name, c := range m.Containers {
		fresh.Containers[name] = ContainerMemory{Last: c.Last, NextAttempt: c.NextAttempt}
	}
	return fresh
}

// RestartCounts returns an otherwise empty pod state with the container restart counts of m.
func (m Memory) RestartCounts() Memory {
	fresh := Memory{Containers: map[string]ContainerMemory{}}
	for name, c := range m.Containers {
		fresh.Containers[name] = ContainerMemory{NextAttempt: c.NextAttempt}
	}
	return fresh
}

// Stop is an accepted request to stop the pod. It is never revoked.
type Stop struct {
	Kind            StopKind  `json:"kind"`
	DeleteObject    bool      `json:"delete,omitempty"`    // the API object is to be deleted as well
	Orphaned        bool      `json:"gone,omitempty"`      // the API object is gone
	OverLimit       bool      `json:"overLimit,omitempty"` // the pod was evicted for exceeding its own limits
	Reason, Message string    `json:",omitempty"`
	Since           time.Time `json:"since"`
	Deadline        time.Time `json:"deadline"`              // never extended
	Interrupted     bool      `json:"interrupted,omitempty"` // the pod has ended because of Suspend
}

// TerminalStatus is the pod's terminal phase with its reason and message; it never changes.
type TerminalStatus struct {
	Phase           v1.PodPhase `json:"phase"`
	Reason, Message string      `json:",omitempty"`
}

// RestartAll records an in-place restart of all containers. Trigger names the container whose restart rule caused it.
type RestartAll struct {
	Trigger string    `json:"trigger"`
	Code    int32     `json:"code"`
	Since   time.Time `json:"since"`
}

// ContainerMemory is the persisted state of one container in the spec.
type ContainerMemory struct {
	// Last is the container's latest observed run. It preserves the exit status after the runtime has
	// removed the container.
	Last *Instance `json:"last,omitempty"`
	// NextAttempt is the restart count for the container's next run.
	NextAttempt int         `json:"nextAttempt,omitempty"`
	BackOff     BackOff     `json:"backOff,omitzero"`
	Image       ImageMemory `json:"image,omitzero"`
	// StartFailure is why the last start failed; the next successful start clears it.
	StartFailure *Waiting `json:"startFailure,omitempty"`
	StartRetry   Retry    `json:"startRetry,omitzero"`
	Hook         *Hook    `json:"hook,omitempty"` // postStart hook of the latest run
	Kill         *Kill    `json:"kill,omitempty"`
	Probe        Probe    `json:"probe,omitzero"`
	// Waiting is the waiting state in the container's status while it does not run.
	Waiting *Waiting `json:"waiting,omitempty"`
	// Resources are the resources that were last passed to the runtime.
	Resources *v1.ResourceRequirements `json:"resources,omitempty"`
	// PodResources are the pod-level resources at the start of the latest run.
	PodResources *v1.ResourceRequirements `json:"podResources,omitempty"`
	Replaced     ReplacedInstance         `json:"again,omitzero"`
	// Interrupted is the ID of the last run that Suspend has stopped.
	Interrupted string `json:"interrupted,omitempty"`
	// Reset is the last run of this container that was removed by a RestartAllContainers rule.
	Reset *Instance `json:"reset,omitempty"`
}

// ReplacedInstance identifies a container that the agent stopped in order to restart it regardless of its restart policy.
// The Why field holds the reason.
type ReplacedInstance struct {
	ID  string `json:"id,omitempty"`
	Why string `json:"why,omitempty"`
}

// Replacing reports whether a container is in the middle of a restart: the agent has stopped it to replace it, or the
// replacement is created but not running yet. The status of such a pod changes again within milliseconds.
func (m Memory) Replacing() bool {
	if m.Stop != nil {
		return false
	}
	for _, c := range m.Containers {
		if c.Last == nil || c.StartFailure != nil {
			continue
		}
		made := c.Last.State == InstanceCreated && c.Last.Attempt > 0
		ended := c.Last.State == InstanceExited && c.Last.ID == c.Replaced.ID && c.Waiting == nil
		if made || ended {
			return true
		}
	}
	return false
}

// Waiting holds the reason and message of a container's waiting state.
type Waiting struct {
	Reason  string `json:"reason"`
	Message string `json:"message,omitempty"`
	Hint    string `json:"hint,omitempty"` // shown by `proa why`
}

// BackOff is the restart backoff of a container.
type BackOff struct {
	Instance string        `json:"for,omitempty"`   // ID of the exited container that caused the backoff
	Wait     time.Duration `json:"wait,omitempty"`  // delay between that container's exit and the restart
	Due      time.Time     `json:"due,omitzero"`    // when the container may be restarted
	Delay    time.Duration `json:"delay,omitempty"` // delay to apply after the next exit
	Hash     string        `json:"hash,omitempty"`  // hash of the container spec; a change resets the backoff
}

// endedAt returns the exit time of the container that caused the backoff.
func (b BackOff) endedAt() time.Time { return b.Due.Add(-b.Wait) }

// ImageMemory is the state of the image that a container or image volume needs.
type ImageMemory struct {
	Ref string `json:"ref,omitempty"` // set once the image is present
	// Attempt is the container restart count for which Ref is valid. The image is resolved again on each restart.
	Attempt         int       `json:"attempt,omitempty"`
	Image           string    `json:"image,omitempty"` // the image's name in the spec
	Failures        int       `json:"failures,omitempty"`
	FailedAt        time.Time `json:"failedAt,omitzero"`
	RetryAt         time.Time `json:"retryAt,omitzero"`
	Error           *Waiting  `json:"error,omitempty"`
	BackOffReported bool      `json:"backOff,omitempty"` // the BackOff event was recorded
	AddedDuringPull bool      `json:"addedDuringPull,omitempty"`
}

// Hook is the state of the postStart hook for one run of a container.
type Hook struct {
	Attempt int  `json:"attempt"`
	Done    bool `json:"done,omitempty"`
	Failed  bool `json:"failed,omitempty"`
}

// Blocks reports whether the postStart hook keeps the given container attempt from counting as started. This is the
// case while the hook is pending, and after it has failed. The receiver may be nil.
func (h *Hook) Blocks(attempt int) bool {
	return h != nil && h.Attempt == attempt && (!h.Done || h.Failed)
}

// Kill tracks the progress of stopping one container instance.
type Kill struct {
	ID       string         `json:"id"`
	Why      string         `json:"why"`
	Reason   podwait.Reason `json:"reason,omitempty"`
	Since    time.Time      `json:"since"`
	Deadline time.Time      `json:"deadline"`
	HookDone bool           `json:"hookDone,omitempty"`
	// KillAt is the time at which the runtime will send KILL. It is zero until a stop has been requested.
	KillAt time.Time `json:"killAt,omitzero"`
	// Attempts counts how often the stop was reissued with a shorter grace period. It keeps the action IDs unique.
	Attempts int `json:"tries,omitempty"`
}

// Probe holds the probe results for one run of a container.
type Probe struct {
	ID        string     `json:"id,omitempty"`
	Startup   ProbeState `json:"startup,omitzero"`
	Liveness  ProbeState `json:"liveness,omitzero"`
	Readiness ProbeState `json:"readiness,omitzero"`
}

// ProbeState holds a probe's result, after thresholds are applied, and its last output.
type ProbeState struct {
	Verdict   Verdict   `json:"verdict,omitempty"`
	Output    string    `json:"output,omitempty"`
	Run       int       `json:"run,omitempty"`
	Threshold int       `json:"threshold,omitempty"`
	At        time.Time `json:"at,omitzero"`
}

// Retry holds the backoff state of a failed action.
type Retry struct {
	Failures int       `json:"failures"`
	At       time.Time `json:"at"`
	Message  string    `json:"message,omitempty"`
	Hint     string    `json:"hint,omitempty"`
}

// Clone returns a copy that Decide can change without changing m.
func (m Memory) Clone() Memory {
	out := m
	out.Stop = clonePtr(m.Stop)
	out.Terminal = clonePtr(m.Terminal)
	out.RestartAll = clonePtr(m.RestartAll)
	out.ResizePending, out.ResizeInProgress = clonePtr(m.ResizePending), clonePtr(m.ResizeInProgress)
	out.StoppedSandboxes = append([]string(nil), m.StoppedSandboxes...)
	out.Containers = make(map[string]ContainerMemory, len(m.Containers))
	for name, c := range m.Containers {
		c.Last, c.Reset = clonePtr(c.Last), clonePtr(c.Reset)
		c.StartFailure, c.Waiting = clonePtr(c.StartFailure), clonePtr(c.Waiting)
		c.Hook, c.Kill = clonePtr(c.Hook), clonePtr(c.Kill)
		c.Image.Error = clonePtr(c.Image.Error)
		out.Containers[name] = c
	}
	out.Volumes = make(map[string]ImageMemory, len(m.Volumes))
	for name, v := range m.Volumes {
		v.Error = clonePtr(v.Error)
		out.Volumes[name] = v
	}
	out.Retries = make(map[string]Retry, len(m.Retries))
	maps.Copy(out.Retries, m.Retries)
	return out
}

func clonePtr[T any](p *T) *T {
	if p == nil {
		return nil
	}
	return new(*p)
}
