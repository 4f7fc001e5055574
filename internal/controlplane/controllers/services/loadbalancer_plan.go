package services

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/proa-project/proa/internal/kube/nodemeta"
	"github.com/proa-project/proa/internal/sys/wallclock"
)

// assignedCondition is a Service condition whose message lists the addresses that this controller assigned. It is used
// to detect addresses set by another controller.
const assignedCondition = "proa.dev/NodeAddresses"

// Reason values for assignedCondition.
const (
	reasonAssigned  = "Assigned"
	reasonConflict  = "PortConflict"
	reasonDedicated = "DedicatedAddress"
	reasonNoNodes   = "NoNodes"
	reasonRemoved   = "Removed"
)

// retakeAfter is how long to wait before reassigning addresses that another controller removed. The delay avoids a
// tight update loop with controllers that remove every address that they did not assign.
const retakeAfter = 5 * time.Minute

// maxNodeAddresses limits how many addresses one node can add to each Service, because nodes control their own status.
const maxNodeAddresses = 16

// isManaged reports whether this controller is responsible for a Service.
func isManaged(s *v1.Service) bool {
	return s.Spec.Type == v1.ServiceTypeLoadBalancer && s.Spec.LoadBalancerClass == nil && s.DeletionTimestamp == nil
}

// isLocal reports whether a Service has externalTrafficPolicy Local.
func isLocal(s *v1.Service) bool {
	return s.Spec.ExternalTrafficPolicy == v1.ServiceExternalTrafficPolicyLocal
}

// isAssignedHere reports whether the Service's load balancer addresses are unset or were assigned by this controller.
func isAssignedHere(s *v1.Service) bool {
	if len(s.Status.LoadBalancer.Ingress) == 0 {
		return true
	}
	c := meta.FindStatusCondition(s.Status.Conditions, assignedCondition)
	return c != nil && c.Message == join(s.Status.LoadBalancer.Ingress)
}

// usesNodeAddresses reports whether a Service uses or is waiting for node addresses, and therefore competes with other
// Services for host ports.
func usesNodeAddresses(s *v1.Service) bool { return isManaged(s) && isAssignedHere(s) }

// isRemoved reports whether another controller has removed the addresses that this one had assigned.
func isRemoved(s *v1.Service) bool {
	return len(s.Status.LoadBalancer.Ingress) == 0 && meta.IsStatusConditionTrue(s.Status.Conditions, assignedCondition)
}

// removed returns the status of a Service whose addresses another controller has removed.
func removed(s *v1.Service, now metav1.Time) v1.ServiceStatus {
	status := *s.Status.DeepCopy()
	meta.SetStatusCondition(&status.Conditions, metav1.Condition{
		Type: assignedCondition, Status: metav1.ConditionFalse, LastTransitionTime: now, ObservedGeneration: s.Generation, Reason: reasonRemoved,
		Message: fmt.Sprintf("another controller has removed the addresses of the nodes; "+
			"unless it assigns others, they come back after %s", retakeAfter),
	})
	return status
}

// leftToOthers returns the time left until addresses that another controller removed may be reassigned.
func leftToOthers(s *v1.Service, now metav1.Time) time.Duration {
	c := meta.FindStatusCondition(s.Status.Conditions, assignedCondition)
	if c == nil || c.Reason != reasonRemoved {
		return 0
	}
	return wallclock.Remaining(c.LastTransitionTime.Time, retakeAfter, now.Time)
}

// withEndpoints returns the nodes with ready endpoints. If no node has any, it returns all nodes, because clients may
// wait for a Service's address before creating its pods.
func withEndpoints(nodes []*v1.Node, ready map[string]bool) []*v1.Node {
	chosen := slices.DeleteFunc(slices.Clone(nodes), func(n *v1.Node) bool { return !ready[n.Name] })
	if len(chosen) == 0 {
		return nodes
	}
	return chosen
}

func join(ingress []v1.LoadBalancerIngress) string {
	addresses := make([]string, len(ingress))
	for i, in := range ingress {
		addresses[i] = in.IP
	}
	return strings.Join(addresses, ", ")
}

func ingressOf(addrs []netip.Addr) (ingress []v1.LoadBalancerIngress) {
	for _, a := range addrs {
		ingress = append(ingress, v1.LoadBalancerIngress{IP: a.String(), IPMode: new(v1.LoadBalancerIPModeVIP)})
	}
	return ingress
}

// loadBalancerInput is what a Service's addresses depend on.
type loadBalancerInput struct {
	rivals  []*v1.Service        // see rivalsOf; the Service itself may be among them
	managed func() []*v1.Service // all Services, which only the choice of a dedicated address needs
	nodes   []*v1.Node
	serving []*v1.Node     // the nodes whose addresses the Service may get
	ranges  []netip.Prefix // the cluster CIDR of each IP family
	public  bool
	// shadowed is set if, on the host, addresses in the cluster CIDR may lead to another cluster, such as a copy's template.
	shadowed bool
}

// planLoadBalancer returns the Service's status with its addresses. If another Service has one of its ports on the nodes, it gets
// dedicated addresses instead of theirs, and conflict describes the collision. It keeps those when the conflict ends.
func planLoadBalancer(s *v1.Service, c loadBalancerInput, now metav1.Time) (status v1.ServiceStatus, conflict string) {
	var dedicated, shared []netip.Addr
	others := slices.DeleteFunc(slices.Clone(c.rivals), func(other *v1.Service) bool { return other.UID == s.UID })
	if conflict = conflictsAmong(append(others, s))[s.UID].String(); conflict == "" {
		shared = assignable(s, c.serving, c.public)
		if c.public && len(shared) > 0 {
			shared = withFloatingIP(s, c.nodes, shared)
		}
	}
	unreachable := false
	if c.shadowed && len(shared) > 0 {
		shared = slices.DeleteFunc(shared, func(a netip.Addr) bool { return !isExternal(a, c.nodes) })
		// Without a ready node that has an external address, the cluster is still starting.
		started := slices.ContainsFunc(c.nodes, func(n *v1.Node) bool {
			return slices.ContainsFunc(addressesOf(n), func(a netip.Addr) bool { return isExternal(a, c.nodes) })
		})
		unreachable = len(shared) == 0 && started
	}
	if conflict != "" || unreachable || len(recorded(s)) > 0 {
		dedicated = c.dedicated(s)
	}

	status = *s.Status.DeepCopy()
	status.LoadBalancer.Ingress = ingressOf(slices.Concat(dedicated, shared))
	set := func(kind string, is metav1.ConditionStatus, reason, message string) {
		meta.SetStatusCondition(&status.Conditions, metav1.Condition{
			Type: kind, Status: is, Reason: reason, Message: message, LastTransitionTime: now, ObservedGeneration: s.Generation,
		})
	}
	switch all := join(status.LoadBalancer.Ingress); {
	case all == "" && conflict != "":
		set(assignedCondition, metav1.ConditionFalse, reasonConflict, conflict+", and the cluster CIDR has no free address")
	case all == "":
		set(assignedCondition, metav1.ConditionFalse, reasonNoNodes, "no node can accept connections for the Service")
	case conflict != "":
		set(assignedCondition, metav1.ConditionTrue, reasonDedicated, all)
	default:
		set(assignedCondition, metav1.ConditionTrue, reasonAssigned, all)
	}

	if len(dedicated) > 0 {
		set(dedicatedCondition, metav1.ConditionTrue, reasonAssigned, join(ingressOf(dedicated)))
	} else {
		meta.RemoveStatusCondition(&status.Conditions, dedicatedCondition)
	}
	return status, conflict
}

// withdrawn returns the status for a Service that this controller no longer manages, which is the current status
// without the controller's conditions. The addresses are left alone: either another controller has assigned them, or the
// Service has changed type and the API server clears them.
func withdrawn(s *v1.Service) v1.ServiceStatus {
	status := *s.Status.DeepCopy()
	meta.RemoveStatusCondition(&status.Conditions, assignedCondition)
	meta.RemoveStatusCondition(&status.Conditions, dedicatedCondition)
	return status
}

// assignable returns the addresses of the nodes in the IP families of a Service, sorted. If load balancers are public,
// the addresses of the nodes' hosts precede them, because clients tend to use the first one.
func assignable(s *v1.Service, nodes []*v1.Node, public bool) []netip.Addr {
	var ofHosts, ofNodes []netip.Addr
	for _, n := range slices.SortedFunc(slices.Values(nodes), func(a, b *v1.Node) int { return strings.Compare(a.Name, b.Name) }) {
		own := addressesOf(n)
		if ofNodes = append(ofNodes, own...); public && len(own) > 0 {
			ofHosts = append(ofHosts, nodemeta.HostAddressesOf(n)...)
		}
	}
	slices.SortFunc(ofNodes, netip.Addr.Compare)

	var addresses []netip.Addr
	seen := map[netip.Addr]bool{}
	for _, a := range append(ofHosts, ofNodes...) {
		if !seen[a] && isRoutable(a) && slices.Contains(s.Spec.IPFamilies, familyOf(a)) {
			addresses, seen[a] = append(addresses, a), true
		}
	}
	return addresses
}

// withFloatingIP puts the servers' floating IP first. They announce two while the setting changes.
func withFloatingIP(s *v1.Service, nodes []*v1.Node, shared []netip.Addr) []netip.Addr {
	var floating []netip.Addr
	for _, n := range nodes {
		a := nodemeta.FloatingIPOf(n)
		if isRoutable(a) && nodemeta.IsReady(n) && slices.Contains(s.Spec.IPFamilies, familyOf(a)) {
			floating = append(floating, a)
		}
	}
	slices.SortFunc(floating, netip.Addr.Compare)
	floating = slices.Compact(floating)
	return append(floating, slices.DeleteFunc(shared, func(a netip.Addr) bool { return slices.Contains(floating, a) })...)
}

// addressesOf returns a node's external addresses, or its cluster addresses if it has none. It returns nil for a node that
// is not ready or is excluded from load balancers.
func addressesOf(n *v1.Node) []netip.Addr {
	_, excluded := n.Labels[v1.LabelNodeExcludeBalancers]
	ready := slices.ContainsFunc(n.Status.Conditions, func(c v1.NodeCondition) bool {
		return c.Type == v1.NodeReady && c.Status == v1.ConditionTrue
	})
	if excluded || !ready {
		return nil
	}
	for _, found := range [][]netip.Addr{nodemeta.Addresses(n, v1.NodeExternalIP), nodemeta.ClusterAddresses(n)} {
		found = slices.DeleteFunc(found, func(a netip.Addr) bool { return !isRoutable(a) })
		if len(found) > 0 {
			return found[:min(len(found), maxNodeAddresses)]
		}
	}
	return nil
}

func isExternal(a netip.Addr, nodes []*v1.Node) bool {
	return slices.ContainsFunc(nodes, func(n *v1.Node) bool { return slices.Contains(nodemeta.Addresses(n, v1.NodeExternalIP), a) })
}

// isRoutable reports whether clients on other hosts can use an address.
func isRoutable(a netip.Addr) bool { return a.IsGlobalUnicast() && !a.Is4In6() && a.Zone() == "" }
