package register

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/proa-project/proa/internal/kube/nodemeta"
	"github.com/proa-project/proa/internal/kube/standing"
	"github.com/proa-project/proa/internal/node/evict"
)

// Pressure specifies which resources are under pressure.
type Pressure struct {
	Memory, Disk, PID bool
}

// Pods specifies the node's pod capacity and pod address ranges.
type Pods struct {
	Max   int // 0 means 110
	CIDRs []string
}

// State holds the node properties that change at run time.
type State struct {
	Addresses []v1.NodeAddress
	Pods      Pods
	// Annotations are set on the Node in addition to Config.Annotations.
	Annotations map[string]string
	// Problems holds the errors that keep the node from being Ready, keyed by the reporting component.
	Problems map[string]error
	Pressure Pressure

	// Capacity and Allocatable hold the extended resources of device plugins.
	Capacity, Allocatable v1.ResourceList

	RuntimeName, RuntimeVersion string
	Handlers                    []v1.NodeRuntimeHandler
	Features                    *v1.NodeFeatures
	Images                      []v1.ContainerImage
}

// Reserve specifies the host resources that pods may not use.
type Reserve struct {
	// Resources are reserved for the system and this agent.
	Resources v1.ResourceList
	// EvictionMemory and EvictionDisk are the eviction thresholds: the amounts of memory and disk that must stay free.
	EvictionMemory, EvictionDisk evict.Amount
}

// Desired returns the Node object for this host, without the fields of other writers. Its conditions have no
// timestamps.
func Desired(cfg Config, m Machine, s State) *v1.Node {
	node := &v1.Node{
		ObjectMeta: metav1.ObjectMeta{Name: cfg.Name, Labels: desiredLabels(cfg, m), Annotations: labels.Merge(cfg.Annotations, s.Annotations)},
		Spec:       v1.NodeSpec{Taints: cfg.Taints, ProviderID: cfg.ProviderID},
	}
	if len(s.Pods.CIDRs) > 0 {
		node.Spec.PodCIDR, node.Spec.PodCIDRs = s.Pods.CIDRs[0], s.Pods.CIDRs
	}
	capacity := capacityOf(s, m)
	node.Status = v1.NodeStatus{
		Capacity:    withResources(capacity, s.Capacity),
		Allocatable: withResources(allocatableOf(capacity, cfg.Reserve), s.Allocatable),
		Addresses:   addressesOf(cfg, s),
		Conditions:  conditionsOf(s),
		DaemonEndpoints: v1.NodeDaemonEndpoints{
			KubeletEndpoint: v1.DaemonEndpoint{Port: cfg.Port},
		},
		NodeInfo: v1.NodeSystemInfo{
			MachineID:               m.MachineID,
			SystemUUID:              m.SystemUUID,
			BootID:                  m.BootID,
			KernelVersion:           m.Kernel,
			OSImage:                 m.OSImage,
			ContainerRuntimeVersion: fmt.Sprintf("%s://%s", s.RuntimeName, s.RuntimeVersion),
			KubeletVersion:          cfg.Version,
			OperatingSystem:         m.OS,
			Architecture:            m.Arch,
			Swap:                    swapOf(m),
			RunningInUserNamespace:  &m.Nested,
		},
		Images:          s.Images,
		RuntimeHandlers: s.Handlers,
		Features:        s.Features,

		DeclaredFeatures: declaredFeatures,
	}
	return node
}

// declaredFeatures lists the values of the Node's status.declaredFeatures, sorted and with upstream's names.
// Schedulers place pods that need one of them only on nodes that declare it.
var declaredFeatures = []string{
	"DRAExtraNodeAllocatableResources",
	"DRAOptionalNodeOperations",
	"ExtendWebSocketsToKubelet",
	"InPlacePodLevelResourcesVerticalScaling",
	"InPlacePodVerticalScalingInitContainers",
	"InPlacePodVerticalScalingMemoryBackedVolumes",
	"PodCertificateMLDSA",
	"RestartAllContainersOnContainerExits",
}

func desiredLabels(cfg Config, m Machine) map[string]string {
	labels := map[string]string{
		v1.LabelHostname:          cfg.Hostname,
		v1.LabelOSStable:          m.OS,
		v1.LabelArchStable:        m.Arch,
		"beta.kubernetes.io/os":   m.OS,
		"beta.kubernetes.io/arch": m.Arch,
	}
	maps.Copy(labels, cfg.Labels)
	return labels
}

func capacityOf(s State, m Machine) v1.ResourceList {
	capacity := v1.ResourceList{
		v1.ResourceCPU:              *resource.NewQuantity(int64(m.CPUs), resource.DecimalSI),
		v1.ResourceMemory:           *resource.NewQuantity(m.MemoryBytes, resource.BinarySI),
		v1.ResourceEphemeralStorage: *resource.NewQuantity(m.DiskBytes, resource.DecimalSI),
		v1.ResourcePods:             *resource.NewQuantity(int64(cmp.Or(s.Pods.Max, 110)), resource.DecimalSI),
	}
	for size, count := range m.HugePages {
		page := resource.NewQuantity(size, resource.BinarySI)
		capacity[v1.ResourceName(v1.ResourceHugePagesPrefix+page.String())] = *resource.NewQuantity(size*count, resource.BinarySI)
	}
	return capacity
}

// allocatableOf subtracts what is reserved from the capacity, clamping at zero. Huge pages are subtracted from the
// memory too, since they can be used for nothing else.
func allocatableOf(capacity v1.ResourceList, reserve Reserve) v1.ResourceList {
	out := capacity.DeepCopy()
	take := func(name v1.ResourceName, amount resource.Quantity) {
		have, ok := out[name]
		if !ok {
			return
		}
		have.Sub(amount)
		if have.Sign() < 0 {
			have.Set(0)
		}
		out[name] = have
	}
	for name, amount := range reserve.Resources {
		take(name, amount)
	}
	leave := func(name v1.ResourceName, part evict.Amount) {
		all := capacity[name]
		take(name, *resource.NewQuantity(part.Of(all.Value()), resource.BinarySI))
	}
	leave(v1.ResourceMemory, reserve.EvictionMemory)
	leave(v1.ResourceEphemeralStorage, reserve.EvictionDisk)
	for name, amount := range capacity {
		if len(name) > len(v1.ResourceHugePagesPrefix) && string(name[:len(v1.ResourceHugePagesPrefix)]) == v1.ResourceHugePagesPrefix {
			take(v1.ResourceMemory, amount)
		}
	}
	return out
}

// withResources returns a copy of the first list with the entries of the second list added.
func withResources(list, more v1.ResourceList) v1.ResourceList {
	out := list.DeepCopy()
	maps.Copy(out, more)
	return out
}

func addressesOf(cfg Config, s State) []v1.NodeAddress {
	return append(slices.Clone(s.Addresses), v1.NodeAddress{Type: v1.NodeHostName, Address: cfg.Hostname})
}

// conditionsOf returns the conditions with the upstream kubelet's wording, which tools depend on.
func conditionsOf(s State) []v1.NodeCondition {
	pick := func(kind v1.NodeConditionType, bad bool, badReason, badMessage, goodReason, goodMessage string) v1.NodeCondition {
		if bad {
			return v1.NodeCondition{Type: kind, Status: v1.ConditionTrue, Reason: badReason, Message: badMessage}
		}
		return v1.NodeCondition{Type: kind, Status: v1.ConditionFalse, Reason: goodReason, Message: goodMessage}
	}
	return []v1.NodeCondition{
		pick(v1.NodeMemoryPressure, s.Pressure.Memory, "KubeletHasInsufficientMemory", "kubelet has insufficient memory available",
			"KubeletHasSufficientMemory", "kubelet has sufficient memory available"),
		pick(v1.NodeDiskPressure, s.Pressure.Disk, "KubeletHasDiskPressure", "kubelet has disk pressure",
			"KubeletHasNoDiskPressure", "kubelet has no disk pressure"),
		pick(v1.NodePIDPressure, s.Pressure.PID, "KubeletHasInsufficientPID", "kubelet has insufficient PID available",
			"KubeletHasSufficientPID", "kubelet has sufficient PID available"),
		readyCondition(s),
	}
}

func readyCondition(s State) v1.NodeCondition {
	var problems []error
	for _, name := range slices.Sorted(maps.Keys(s.Problems)) {
		if err := s.Problems[name]; err != nil {
			problems = append(problems, err)
		}
	}
	if err := joinProblems(problems); err != nil {
		return v1.NodeCondition{Type: v1.NodeReady, Status: v1.ConditionFalse, Reason: "KubeletNotReady", Message: err.Error()}
	}
	return v1.NodeCondition{Type: v1.NodeReady, Status: v1.ConditionTrue, Reason: "KubeletReady", Message: "kubelet is posting ready status"}
}

// Merge applies the desired fields to a copy of the existing Node. It preserves the labels, annotations,
// taints and conditions of other writers. It sets heartbeat times to now, and also the transition time
// of each condition whose status changed.
func Merge(existing, desired *v1.Node, now time.Time) *v1.Node {
	out := existing.DeepCopy()
	out.Labels = labels.Merge(out.Labels, desired.Labels)
	out.Annotations = labels.Merge(out.Annotations, desired.Annotations)
	for _, transient := range []string{nodemeta.KubeletPathsProblem, nodemeta.FloatingIP, standing.ReportAnnotation, standing.StopAnnotation} {
		if desired.Annotations[transient] == "" {
			delete(out.Annotations, transient)
		}
	}
	if out.Spec.PodCIDR == "" && len(out.Spec.PodCIDRs) == 0 {
		// Set the pod CIDR only if it is empty: it is immutable, and another writer may have set it first.
		out.Spec.PodCIDR, out.Spec.PodCIDRs = desired.Spec.PodCIDR, desired.Spec.PodCIDRs
	}
	out.Spec.ProviderID = cmp.Or(out.Spec.ProviderID, desired.Spec.ProviderID)
	status := &out.Status
	status.Capacity = withExtended(desired.Status.Capacity, status.Capacity)
	status.Allocatable = withExtended(desired.Status.Allocatable, status.Capacity)
	status.Addresses = desired.Status.Addresses
	status.DaemonEndpoints = desired.Status.DaemonEndpoints
	status.NodeInfo = desired.Status.NodeInfo
	status.Images = desired.Status.Images
	status.RuntimeHandlers = desired.Status.RuntimeHandlers
	status.Features = desired.Status.Features
	status.DeclaredFeatures = desired.Status.DeclaredFeatures
	for _, c := range desired.Status.Conditions {
		status.Conditions = setCondition(status.Conditions, c, metav1.NewTime(now))
	}
	return out
}

// withExtended returns the desired resources plus any extended resources that clients have patched into the Node's
// status.capacity. The full capacity of such a resource is allocatable.
func withExtended(desired, capacity v1.ResourceList) v1.ResourceList {
	out := desired.DeepCopy()
	for name, amount := range capacity {
		if _, managed := out[name]; !managed && extended(name) {
			out[name] = amount
		}
	}
	return out
}

// extended reports whether a resource has a domain other than Kubernetes' own.
func extended(name v1.ResourceName) bool {
	for i := range name {
		if name[i] == '/' {
			return string(name[:i]) != "kubernetes.io"
		}
	}
	return false
}

func setCondition(conditions []v1.NodeCondition, c v1.NodeCondition, now metav1.Time) []v1.NodeCondition {
	c.LastHeartbeatTime, c.LastTransitionTime = now, now
	for i := range conditions {
		if conditions[i].Type != c.Type {
			continue
		}
		if conditions[i].Status == c.Status {
			c.LastTransitionTime = conditions[i].LastTransitionTime
		}
		conditions[i] = c
		return conditions
	}
	return append(conditions, c)
}

// sameStatus compares two statuses, ignoring heartbeat times.
func sameStatus(a, b *v1.NodeStatus) bool {
	a, b = a.DeepCopy(), b.DeepCopy()
	for _, status := range []*v1.NodeStatus{a, b} {
		for i := range status.Conditions {
			status.Conditions[i].LastHeartbeatTime = metav1.Time{}
		}
	}
	return equality.Semantic.DeepEqual(a, b)
}

func isReady(node *v1.Node) bool { return isTrue(node, v1.NodeReady) }

func isTrue(node *v1.Node, kind v1.NodeConditionType) bool {
	return nodemeta.ConditionStatus(node, kind) == v1.ConditionTrue
}

// conditionEvents lists, for each node condition, the event reasons for a transition to False (off) and True (on).
var conditionEvents = []struct {
	kind    v1.NodeConditionType
	off, on string
}{
	{v1.NodeMemoryPressure, "NodeHasSufficientMemory", "NodeHasInsufficientMemory"},
	{v1.NodeDiskPressure, "NodeHasNoDiskPressure", "NodeHasDiskPressure"},
	{v1.NodePIDPressure, "NodeHasSufficientPID", "NodeHasInsufficientPID"},
	{v1.NodeReady, "NodeNotReady", "NodeReady"},
}

// transitions returns the event reasons for conditions whose status changed. If there is no previous Node, all
// conditions count as changed, except a Ready condition that is not true.
func transitions(before, now *v1.Node) (reasons []string) {
	for _, t := range conditionEvents {
		on := isTrue(now, t.kind)
		switch {
		case before != nil && isTrue(before, t.kind) == on:
		case before == nil && t.kind == v1.NodeReady && !on: // the node was never Ready
		case on:
			reasons = append(reasons, t.on)
		default:
			reasons = append(reasons, t.off)
		}
	}
	return reasons
}

// swapOf returns the host's swap status, or nil if it has no swap.
func swapOf(m Machine) *v1.NodeSwapStatus {
	if m.SwapBytes == 0 {
		return nil
	}
	return &v1.NodeSwapStatus{Capacity: &m.SwapBytes}
}
