package nodemeta

import (
	"net/netip"
	"slices"

	v1 "k8s.io/api/core/v1"
)

const (
	// InternalIP is the annotation with a node's setting of --internal-ip. Kubelets lack it.
	InternalIP = "proa.dev/internal-ip"
	// InternalIPAuto and InternalIPPodCIDR are its values.
	InternalIPAuto, InternalIPPodCIDR = "auto", "pod-cidr"

	// LocalNode is the label of the additional nodes on a server's host.
	LocalNode = "proa.dev/local-node"

	// MachineAddress is the annotation with the address at which other hosts reach a node's host.
	MachineAddress = "proa.dev/machine-address"

	// Resolvers is the annotation with the addresses of a node's DNS server: comma-separated ADDRESS:PORT, one per IP family.
	Resolvers = "proa.dev/dns"

	// PodEncryption is the annotation with a node's setting of --pod-encryption.
	PodEncryption = "proa.dev/pod-encryption"
	// EncryptionRequired and EncryptionAuto are its values.
	EncryptionRequired, EncryptionAuto = "required", "auto"
)

// ClusterAddresses returns the addresses at which the cluster reaches a node. For a proa node, these are the first
// addresses of its pod CIDRs, whatever its InternalIPs are: the tunnels lead there, even through a NAT, and hosts outside
// the cluster have no route to them. For any other node, they are its InternalIPs.
func ClusterAddresses(n *v1.Node) (addrs []netip.Addr) {
	if n.Annotations[InternalIP] == "" {
		return Addresses(n, v1.NodeInternalIP)
	}
	for _, text := range n.Spec.PodCIDRs {
		if pods, err := netip.ParsePrefix(text); err == nil {
			addrs = append(addrs, pods.Masked().Addr().Next())
		}
	}
	return addrs
}

// Addresses returns the valid IP addresses of the given types in a Node's status.
func Addresses(n *v1.Node, types ...v1.NodeAddressType) (addrs []netip.Addr) {
	for _, a := range n.Status.Addresses {
		if !slices.Contains(types, a.Type) {
			continue
		}
		if addr, err := netip.ParseAddr(a.Address); err == nil {
			addrs = append(addrs, addr)
		}
	}
	return addrs
}

// UsedByOthers returns the addresses that the named node must neither report nor get a certificate for: those in the
// status of other nodes, and those of other servers' hosts, at which clients may expect an API server.
func UsedByOthers(nodes []*v1.Node, name string) map[netip.Addr]bool {
	used := map[netip.Addr]bool{}
	for _, n := range nodes {
		if n.Name == name {
			continue
		}

		addrs := Addresses(n, v1.NodeInternalIP, v1.NodeExternalIP, v1.NodeInternalDNS, v1.NodeExternalDNS)
		if _, isServer := n.Labels[ControlPlaneRole]; isServer {
			addrs = append(addrs, HostAddressesOf(n)...)
			if published, err := netip.ParseAddr(n.Annotations[MachineAddress]); err == nil {
				addrs = append(addrs, published)
			}
		}
		for _, a := range addrs {
			used[a.WithZone("").Unmap()] = true
		}
	}
	return used
}
