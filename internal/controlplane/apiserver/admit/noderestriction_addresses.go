package admit

import (
	"context"
	"fmt"
	"net/netip"
	"slices"

	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/proa-project/proa/internal/kube/nodemeta"
)

// AddressRanges limits the addresses that nodes claim for themselves.
type AddressRanges struct {
	Pods     []netip.Prefix // cluster CIDRs; nil if nodes bring their own pod CIDRs
	Reserved []netip.Prefix // ranges that nodes must not claim: the Service CIDRs and the server's pod CIDRs
	// Added returns the pod ranges that were added to the running cluster. It may be nil.
	Added func() []netip.Prefix
}

func (r AddressRanges) added() []netip.Prefix {
	if r.Added == nil {
		return nil
	}
	return r.Added()
}

// restrictNodeIdentity prevents a node from claiming another node's hostname, addresses, pod CIDR or WireGuard key. Certificates,
// routes, load balancers and local volumes rely on these values. Only changed values are checked, so a heartbeat is never rejected.
func restrictNodeIdentity(ctx context.Context, o NodeObjects, now, old *corev1.Node) error {
	hostnames := hostnamesOf(now).Difference(hostnamesOf(old)).Delete(now.Name)
	addresses := addressesOf(now).Difference(addressesOf(old))
	// Only the first assignment needs a check, because validation rejects later changes to the pod CIDRs.
	setsCIDRs := len(old.Spec.PodCIDRs) == 0 && len(now.Spec.PodCIDRs) > 0
	registers, key := old.Name == "", wireGuardKeyOf(now)
	setsKey := key != wgtypes.Key{} && key != wireGuardKeyOf(old)
	if len(hostnames) == 0 && len(addresses) == 0 && !setsCIDRs && !setsKey && !registers {
		return nil
	}
	nodes, err := o.Nodes(ctx)
	if err != nil {
		return err
	}
	others := slices.DeleteFunc(nodes, func(n *corev1.Node) bool { return n.Name == now.Name })
	for _, other := range others {
		if taken := hostnames.Intersection(hostnamesOf(other).Insert(other.Name)); len(taken) > 0 {
			return fmt.Errorf("node %q cannot use the hostname %q of node %q", now.Name, sets.List(taken)[0], other.Name)
		}
		if registers && other.Labels[corev1.LabelHostname] == now.Name {
			return fmt.Errorf("node %q cannot use the hostname label of node %q as its name", now.Name, other.Name)
		}
		if setsKey && key == wireGuardKeyOf(other) {
			return fmt.Errorf("node %q cannot use the WireGuard key of node %q", now.Name, other.Name)
		}
	}
	if setsCIDRs && o.Ranges.Pods != nil {
		if err := o.Ranges.checkPodCIDRs(now, others); err != nil {
			return err
		}
	}
	return o.Ranges.checkAddresses(now, addresses, others)
}

// checkPodCIDRs validates the pod CIDRs that a node sets on itself. They must be within the cluster's ranges and
// unused. A node sets its own CIDRs only to keep its pods' addresses when it re-registers, after its Node object was
// deleted or lost in a snapshot restore.
func (r AddressRanges) checkPodCIDRs(node *corev1.Node, others []*corev1.Node) error {
	for _, text := range node.Spec.PodCIDRs {
		cidr, err := netip.ParsePrefix(text)
		inCluster := func(p netip.Prefix) bool { return p.Bits() < cidr.Bits() && p.Contains(cidr.Addr()) }
		allocatable := slices.ContainsFunc(slices.Concat(r.Pods, r.added()), inCluster) || cidr.Bits() == usualBits(cidr) && slices.Contains(r.added(), cidr)
		if err != nil || cidr != cidr.Masked() || !allocatable || slices.ContainsFunc(r.Reserved, cidr.Overlaps) {
			return fmt.Errorf("node %q cannot use the pod CIDR %s, which the cluster does not allocate to nodes", node.Name, text)
		}
		for _, other := range others {
			if slices.ContainsFunc(podCIDRsOf(other), cidr.Overlaps) {
				return fmt.Errorf("node %q cannot use the pod CIDR %s, which overlaps that of node %q: run `proa down --purge` on %[1]q and join it again",
					node.Name, text, other.Name)
			}
		}
	}
	return nil
}

// usualBits returns the default prefix length of a node's pod CIDR: 24 for IPv4 and 64 for IPv6. If a range of exactly
// this size is added to a running cluster, one node gets the whole range.
func usualBits(cidr netip.Prefix) int {
	if cidr.Addr().Is4() {
		return 24
	}
	return 64
}

// checkAddresses accepts an address if it is in the node's own pod CIDRs, or if it is outside the cluster's ranges and not used by
// another node.
func (r AddressRanges) checkAddresses(node *corev1.Node, addresses sets.Set[netip.Addr], others []*corev1.Node) error {
	owners := map[netip.Addr]string{}
	for _, other := range others {
		for address := range addressesOf(other) {
			owners[address] = other.Name
		}
	}
	own, cluster := podCIDRsOf(node), slices.Concat(r.Pods, r.added(), r.Reserved)
	for address := range addresses {
		contains := func(p netip.Prefix) bool { return p.Contains(address) }
		switch {
		case r.Pods != nil && slices.ContainsFunc(own, contains):
		case owners[address] != "":
			return fmt.Errorf("node %q cannot use the address %s of node %q", node.Name, address, owners[address])
		case slices.ContainsFunc(cluster, contains):
			return fmt.Errorf("node %q cannot use the address %s, which belongs to the cluster and is outside its pod CIDR", node.Name, address)
		}
	}
	return nil
}

// wireGuardKeyOf returns the node's decoded WireGuard key, or the zero key if it is missing or invalid. Keys must be compared after
// decoding, because different base64 strings can decode to the same key.
func wireGuardKeyOf(node *corev1.Node) wgtypes.Key {
	key, _ := wgtypes.ParseKey(node.Annotations[nodemeta.WireGuardKey])
	return key
}

func hostnamesOf(node *corev1.Node) sets.Set[string] {
	names := sets.New(node.Labels[corev1.LabelHostname])
	for _, a := range node.Status.Addresses {
		if a.Type == corev1.NodeHostName {
			names.Insert(a.Address)
		}
	}
	return names.Delete("")
}

func addressesOf(node *corev1.Node) sets.Set[netip.Addr] {
	addresses := sets.New[netip.Addr]()
	for _, a := range node.Status.Addresses {
		// Skip Hostname entries: a hostname may look like an IP address, but is only used as a name.
		if address, err := netip.ParseAddr(a.Address); err == nil && a.Type != corev1.NodeHostName {
			addresses.Insert(address.WithZone("").Unmap())
		}
	}
	return addresses
}

func podCIDRsOf(node *corev1.Node) (cidrs []netip.Prefix) {
	for _, text := range node.Spec.PodCIDRs {
		if cidr, err := netip.ParsePrefix(text); err == nil {
			cidrs = append(cidrs, cidr)
		}
	}
	return cidrs
}
