package evict

import (
	"fmt"
	"maps"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/proa-project/proa/internal/kube/saturate"
)

// Signal is a resource that a node can run short of.
type Signal string

// Eviction signals, named as in KubeletConfiguration.
const (
	MemoryAvailable  Signal = "memory.available"
	NodeFSAvailable  Signal = "nodefs.available"
	NodeFSInodesFree Signal = "nodefs.inodesFree"
	PIDAvailable     Signal = "pid.available"
	// AllocatableMemoryAvailable is the memory still available under the combined limit of all pods. It inherits the hard
	// threshold of MemoryAvailable.
	AllocatableMemoryAvailable Signal = "allocatableMemory.available"
	// Signals of the image file system.
	ImageFSAvailable  Signal = "imagefs.available"
	ImageFSInodesFree Signal = "imagefs.inodesFree"
)

// Observation is the capacity and the available amount of a resource, in bytes or as a count.
type Observation struct {
	Capacity, Available int64
}

// Amount is an absolute Quantity or, if Fraction is nonzero, a fraction of the capacity.
type Amount struct {
	Quantity resource.Quantity
	Fraction float64
	// MaxCapacity caps the capacity to which Fraction is applied. Zero means no cap.
	MaxCapacity int64
}

// String returns the amount as it is configured: "100Mi" or "10%".
func (a *Amount) String() string {
	if a.Fraction > 0 {
		return fmt.Sprintf("%.10g%%", a.Fraction*100)
	}
	return a.Quantity.String()
}

// Of converts the amount to an absolute value for the given capacity.
func (a *Amount) Of(capacity int64) int64 {
	if a.Fraction > 0 {
		if a.MaxCapacity > 0 {
			capacity = min(capacity, a.MaxCapacity)
		}
		return int64(float64(capacity) * a.Fraction)
	}
	return saturate.Value(a.Quantity)
}

// Threshold defines when a resource is too low.
type Threshold struct {
	Signal Signal
	// Amount is the minimum that must remain available.
	Amount
	// Grace is how long the signal must stay below the threshold before pods are evicted; 0 for a hard threshold.
	Grace time.Duration
	// Soft is true for a threshold of evictionSoft. With a Grace of 0 it evicts like a hard one, but it never reduces
	// the node's allocatable resources.
	Soft bool
	// MinReclaim is the hysteresis: once met, the threshold stays met until Amount plus MinReclaim is available.
	MinReclaim Amount
}

// LargeDisk is the largest disk size used to compute the default eviction thresholds: on a bigger disk, "10%" means 10%
// of LargeDisk. Upstream's percentages assume a dedicated disk, and would report disk pressure on a large shared disk
// that still has 100 GB free.
const LargeDisk = 40 << 30

// DefaultThresholds returns the kubelet's default eviction thresholds, with disk percentages applied to at most
// LargeDisk bytes. It includes the imagefs thresholds only if images have a separate file system. On a shared one,
// imagefs.available (15%) would always trigger before nodefs.available (10%).
func DefaultThresholds(separateImageFS bool) []Threshold {
	out := []Threshold{
		{Signal: MemoryAvailable, Amount: Amount{Quantity: resource.MustParse("100Mi")}},
		{Signal: NodeFSAvailable, Amount: Amount{Fraction: 0.10, MaxCapacity: LargeDisk}},
		{Signal: NodeFSInodesFree, Amount: Amount{Fraction: 0.05}},
	}
	if separateImageFS {
		out = append(out, Threshold{Signal: ImageFSAvailable, Amount: Amount{Fraction: 0.15, MaxCapacity: LargeDisk}}, Threshold{Signal: ImageFSInodesFree, Amount: Amount{Fraction: 0.05}})
	}
	return out
}

// withAllocatable adds an AllocatableMemoryAvailable threshold equal to the hard MemoryAvailable threshold.
func withAllocatable(thresholds []Threshold) []Threshold {
	all := slices.Clone(thresholds)
	for _, t := range thresholds {
		if t.Signal == MemoryAvailable && t.Grace == 0 {
			t.Signal = AllocatableMemoryAvailable
			all = append(all, t)
		}
	}
	return all
}

// isMet reports whether the resource is below the threshold. If the threshold was met in the previous
// round, MinReclaim is added to it.
func (t *Threshold) isMet(o Observation, before bool) bool {
	limit := t.Of(o.Capacity)
	if before {
		limit = saturate.Add(limit, t.MinReclaim.Of(o.Capacity))
	}
	return o.Available < limit
}

// signalResource maps each signal to the resource name used in messages and pod specs.
var signalResource = map[Signal]v1.ResourceName{
	MemoryAvailable:            v1.ResourceMemory,
	AllocatableMemoryAvailable: v1.ResourceMemory,
	NodeFSAvailable:            v1.ResourceEphemeralStorage,
	NodeFSInodesFree:           "inodes",
	ImageFSAvailable:           v1.ResourceEphemeralStorage,
	ImageFSInodesFree:          "inodes",
	PIDAvailable:               "pids",
}

// signalCondition is the node condition that a signal sets.
var signalCondition = map[Signal]v1.NodeConditionType{
	MemoryAvailable:            v1.NodeMemoryPressure,
	AllocatableMemoryAvailable: v1.NodeMemoryPressure,
	NodeFSAvailable:            v1.NodeDiskPressure,
	NodeFSInodesFree:           v1.NodeDiskPressure,
	ImageFSAvailable:           v1.NodeDiskPressure,
	ImageFSInodesFree:          v1.NodeDiskPressure,
	PIDAvailable:               v1.NodePIDPressure,
}

// Memory is the state that Decide carries between calls. The zero value is the initial state.
type Memory struct {
	// MetSince maps the index of a threshold to the time since which it has been met continuously.
	MetSince map[int]time.Time
	// LastSeen maps each pressure condition to the last time that one of its thresholds was met.
	LastSeen map[v1.NodeConditionType]time.Time
}

// applyThresholds returns the indexes of the thresholds that have been met for their whole grace period, and the
// conditions that are true.
func applyThresholds(in *Input) (due []int, conditions map[v1.NodeConditionType]bool, next Memory) {
	next = Memory{MetSince: map[int]time.Time{}, LastSeen: maps.Clone(in.Memory.LastSeen)}
	if next.LastSeen == nil {
		next.LastSeen = map[v1.NodeConditionType]time.Time{}
	}
	for i := range in.Thresholds {
		t := &in.Thresholds[i]
		o, known := in.Signals[t.Signal]
		since, before := in.Memory.MetSince[i]
		if !known || !t.isMet(o, before) {
			continue
		}
		if !before {
			since = in.Now
		}
		next.MetSince[i] = since
		next.LastSeen[signalCondition[t.Signal]] = in.Now
		if in.Now.Sub(since) >= t.Grace {
			due = append(due, i)
		}
	}
	conditions = map[v1.NodeConditionType]bool{}
	for condition, seen := range next.LastSeen {
		// The condition stays true for a while, so that it does not flap near the threshold.
		if in.Now.Sub(seen) < in.Transition || seen.Equal(in.Now) {
			conditions[condition] = true
		} else {
			delete(next.LastSeen, condition)
		}
	}
	return due, conditions, next
}
