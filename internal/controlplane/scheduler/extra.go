package scheduler

import (
	"context"
	"fmt"

	v1 "k8s.io/api/core/v1"
)

// Devices can consume a node's CPU, memory, disk and huge pages. These extra resources are known only once the devices
// are chosen, so they differ from node to node.

func (r PodRequest) extraResources(nodeName string) []v1.ExtraNodeAllocatableResource {
	if d := r.devices(); d != nil {
		return d.ExtraResources(nodeName)
	}
	return nil
}

// withExtra returns the pod as it counts on a node where its devices consume the extra resources.
func (p *podInfo) withExtra(nodeName string, extra []v1.ExtraNodeAllocatableResource) *podInfo {
	if len(extra)+len(p.Status.ExtraNodeAllocatableResources) == 0 {
		return p
	}
	pod, info := *p.Pod, *p
	pod.Spec.NodeName, pod.Status.ExtraNodeAllocatableResources = nodeName, extra
	info.Pod = &pod
	info.requests, info.nonZeroRequests = requestsOf(&pod)
	return &info
}

// filterExtraResources must follow the filter that chooses the devices.
func filterExtraResources(p *placement, n *node) []Reason {
	extra := p.request.extraResources(n.name)
	if len(extra) == 0 {
		return nil
	}
	return filterResources(&placement{pod: p.pod.withExtra(n.name, extra), request: p.request}, n)
}

// reserveExtra makes a pod that fits nowhere reserve what its devices would consume of its nominated node. It chooses
// them itself, because a filter that comes earlier may have rejected the node.
func (c *Cluster) reserveExtra(r PodRequest) {
	p, nominated := c.nominated[r.Pod.UID]
	if !nominated || p.node.object == nil || r.devices() == nil {
		return
	}
	if len(filterClaims[DeviceAllocator](&placement{request: r}, p.node)) == 0 {
		c.setNomineeExtra(r.Pod, r.extraResources(p.node.name))
	}
}

// recordExtra writes the extra resources to the pod's status, where the node reads them. It also clears those of an
// earlier attempt.
func (s *Scheduler) recordExtra(ctx context.Context, b *binding) error {
	if len(b.extra)+len(b.pod.Status.ExtraNodeAllocatableResources) == 0 {
		return nil
	}
	switch err := patchStatus(ctx, s.config.Client, b.pod, map[string]any{"extraNodeAllocatableResources": extraPatch(b.extra)}); {
	case isGone(err):
		return errNotPending
	case err != nil:
		return fmt.Errorf("record the resources of the pod's devices: %w", err)
	}
	return nil
}

// extraPatch returns the list for a status patch. It is never null, for which the API server keeps the stored list.
func extraPatch(extra []v1.ExtraNodeAllocatableResource) []v1.ExtraNodeAllocatableResource {
	return append([]v1.ExtraNodeAllocatableResource{}, extra...)
}
