package scheduler

import (
	"context"
	"errors"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
)

// ErrClaimsMissing is returned by PodClaims for a pod whose claims a controller is about to create. The pod is scheduled
// again once they exist; no event or condition reports the wait.
var ErrClaimsMissing = errors.New("the pod's claims are not created yet")

// Claims decides which nodes can satisfy a pod's claims. There is one implementation for volumes and one for devices.
type Claims interface {
	// PodClaims returns the node constraints imposed by a pod's claims, or nil if the pod has no claims. A non-empty
	// allNodes is a reason that rules out every node, such as `persistentvolumeclaim "x" not found`.
	PodClaims(pod *v1.Pod) (claims PodClaims, allNodes string, err error)
	// OnChange registers f to be called, from any goroutine, after a change that may unblock a pod rejected because of
	// its claims.
	OnChange(f func())
}

// PodClaims are the claims of one pod that is being scheduled.
type PodClaims interface {
	// Filter returns the reasons why a node cannot satisfy the claims, using kube-scheduler's message text, or
	// nil if the node fits.
	Filter(node *v1.Node) []Reason
	// Reserve sets aside the pod's volumes or devices on the node in memory, so that no other pod gets them. It runs in the
	// scheduler's goroutine and must not block.
	Reserve(nodeName string) (Reservation, error)
}

// VolumeLimiter is an optional interface of PodClaims for checking attach limits and exclusive claims. These checks
// take assumed and nominated pods into account, and ignore preemption victims.
type VolumeLimiter interface {
	// ExclusiveClaims returns the PersistentVolumeClaims that no other pod may use, without duplicates.
	ExclusiveClaims() []types.NamespacedName
	// FilterAttachLimits checks whether the pod's volumes would exceed the node's attach limits, and returns the
	// reasons if so. The last argument lists the claims that other pods on the node already use.
	FilterAttachLimits(nodeName string, others []types.NamespacedName) []Reason
}

// VolumeScorer is an optional interface of PodClaims that ranks feasible nodes by their storage.
type VolumeScorer interface {
	// ScoreVolumes returns a score from 0 to 100 (best) for a node that Filter accepted.
	ScoreVolumes(node *v1.Node) int64
}

// DeviceScorer is an optional interface of PodClaims that ranks feasible nodes by their devices.
type DeviceScorer interface {
	// ScoreDevices returns a non-negative score. The scheduler normalizes it against the highest score of any node.
	ScoreDevices(node *v1.Node) int64
}

// ClaimDeallocator is an optional interface of PodClaims whose allocation restricts the pod to some nodes.
type ClaimDeallocator interface {
	// Deallocate is called when the pod fits on no node. It releases an allocation that no other pod uses, if reallocating
	// might let the pod run on another node. It may block.
	Deallocate(ctx context.Context) error
}

// ExtendedResourceProvider is an optional interface of PodClaims that satisfy extended resource requests with devices
// (KEP-5004).
type ExtendedResourceProvider interface {
	// ProvidesExtendedResource reports whether DRA devices can provide the resource on nodes that do not advertise it.
	ProvidesExtendedResource(resource v1.ResourceName) bool
}

// Reservation holds the volumes or devices that Reserve has set aside for a pod.
type Reservation interface {
	// Bind writes the reservation to the claims and returns when the pod can be bound. It runs in its own goroutine and
	// may block.
	Bind(ctx context.Context) error
	// Release frees the volumes or devices that Bind has not persisted, so that other pods can use them.
	Release()
}

// claimKind describes one kind of claim, volumes or devices: its Claims implementation and the filters that it affects.
type claimKind struct {
	Claims
	filter Filters // the filter that rejects a node because of a PVC or ResourceClaim
	helped Filters // pods rejected by these filters are retried when a volume or device changes
}

func (c Config) claimKinds() (kinds []claimKind) {
	if c.Volumes != nil {
		kinds = append(kinds, claimKind{c.Volumes, VolumeBinding, VolumeBinding})
	}
	// A device change also retries pods rejected by NodeResourcesFit, because devices can provide extended resources.
	if c.Devices != nil {
		kinds = append(kinds, claimKind{c.Devices, DynamicResources, DynamicResources | NodeResourcesFit})
	}
	return kinds
}

// reservations holds a pod's Reservation for each kind of claim.
type reservations []Reservation

func (all reservations) bind(ctx context.Context) error {
	for _, r := range all {
		if err := r.Bind(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (all reservations) release() {
	for _, r := range all {
		r.Release()
	}
}

// reserve reserves the volumes and devices of all claims on the node. It rolls back on an error or panic.
func reserve(claims []PodClaims, nodeName string) (reservations, error) {
	var partial reservations
	defer func() { partial.release() }()
	for _, c := range claims {
		r, err := c.Reserve(nodeName)
		if err != nil {
			return nil, err
		}
		if r != nil {
			partial = append(partial, r)
		}
	}
	complete := partial
	partial = nil
	return complete, nil
}
