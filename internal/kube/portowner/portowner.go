// Package portowner decides who gets the traffic to an address, protocol and port of a node. The rules of Services and
// host ports, the relays on localhost, events, `proa status` and `proa why` all read its result.
//
// Among claims that overlap, the first kind in Precedence wins, and within a kind the oldest. The cluster's own ports come
// first. The kinds down to Process are in upstream's order, in which translation rules hide sockets. The built-in load
// balancer and its relays come last, because nobody has chosen this node for them.
package portowner

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"

	v1 "k8s.io/api/core/v1"

	"github.com/proa-project/proa/internal/kube/nodemeta"
)

// The kinds of claims that are not a workload's port at the host's addresses.
const (
	// Reserved is the kind of the ports of the API server, the node API, etcd, the registry and the tunnels.
	Reserved nodemeta.PortKind = "reserved port"
	// Process is the kind of a listening socket.
	Process nodemeta.PortKind = "host process"
	// Relay is the kind of a load balancer's port on localhost.
	Relay nodemeta.PortKind = "localhost port"
)

// Precedence lists all kinds of claims, the strongest first.
var Precedence = []nodemeta.PortKind{
	Reserved, nodemeta.ExternalIP, nodemeta.NodePort, nodemeta.HostPort, nodemeta.HostNetwork, Process, nodemeta.LoadBalancer, Relay,
}

// Reserve returns the claims of the cluster itself to ports, at all addresses.
func Reserve(protocol v1.Protocol, ports ...uint16) (claims []Claim) {
	for _, port := range ports {
		for _, addr := range []netip.Addr{netip.IPv4Unspecified(), netip.IPv6Unspecified()} {
			claims = append(claims, Claim{Kind: Reserved, Addr: addr, Protocol: protocol, Port: port})
		}
	}
	return claims
}

// Claim is a wish for the traffic to a port.
type Claim struct {
	Kind nodemeta.PortKind `json:"kind"`
	// Namespace, Name and Created, in Unix seconds, are those of the Service or pod. Process and Reserved have none.
	Namespace string `json:"namespace,omitempty"`
	Name      string `json:"name,omitempty"`
	Created   int64  `json:"-"`

	// Addr stands for all of the node's addresses in its family if it is unspecified.
	Addr     netip.Addr  `json:"address"`
	Remote   bool        `json:"-"` // Addr is not an address of the node
	Protocol v1.Protocol `json:"protocol"`
	Port     uint16      `json:"port"`
}

// Conflict is a claim that loses all or some of its addresses.
type Conflict struct {
	Loser Claim `json:"loser"`
	Owner Claim `json:"owner"`
}

// Decide returns the conflicts among claims, in a stable order.
func Decide(claims []Claim) (conflicts []Conflict) {
	sorted := slices.Compact(slices.SortedFunc(slices.Values(claims), func(a, b Claim) int {
		return cmp.Or(cmp.Compare(a.Port, b.Port), cmp.Compare(a.Protocol, b.Protocol), a.Addr.Compare(b.Addr), rank(a, b))
	}))

	// Only the strongest claims at an address can own it, so many Services on one port cost no more than a few.
	type place struct {
		addr     netip.Addr
		protocol v1.Protocol
		port     uint16
	}
	strongest := map[place]Claim{}
	specific := map[place][]Claim{} // by the unspecified address of their family
	for _, c := range sorted {
		at := place{c.Addr, c.Protocol, c.Port}
		if _, taken := strongest[at]; !taken {
			strongest[at] = c
			at.addr = wildcard(c.Addr)
			specific[at] = append(specific[at], c)
		}
	}

	for _, c := range sorted {
		everywhere := place{wildcard(c.Addr), c.Protocol, c.Port}
		rivals := []Claim{strongest[place{c.Addr, c.Protocol, c.Port}], strongest[everywhere]}
		if c.Addr.IsUnspecified() {
			rivals = specific[everywhere]
		}
		if owner, lost := Owner(rivals, c); lost {
			conflicts = append(conflicts, Conflict{c, owner})
		}
	}
	return conflicts
}

// Owner returns the strongest of the claims to which c loses, if there is one.
func Owner(claims []Claim, c Claim) (owner Claim, lost bool) {
	for _, other := range claims {
		if rank(other, c) < 0 && compete(other, c) && (other.covers(c) || c.covers(other)) && (!lost || rank(other, owner) < 0) {
			owner, lost = other, true
		}
	}
	return owner, lost
}

func rank(a, b Claim) int {
	kind := cmp.Compare(slices.Index(Precedence, a.Kind), slices.Index(Precedence, b.Kind))
	return cmp.Or(kind, cmp.Compare(a.Created, b.Created), cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Name, b.Name))
}

// compete reports whether two claims are for different parties. The node admits only one pod for a port, and a
// hostNetwork pod's socket is a Process too. So is that of a reserved port, and the kernel decides between sockets.
func compete(a, b Claim) bool {
	switch {
	case a.OfService() || b.OfService():
		return a.OfService() != b.OfService() || a.Namespace != b.Namespace || a.Name != b.Name
	case a.Kind == nodemeta.HostPort:
		return b.Kind == Process || b.Kind == Reserved
	}
	return b.Kind == nodemeta.HostPort && (a.Kind == Process || a.Kind == Reserved)
}

// covers reports whether c asks for all the traffic of another claim.
func (c Claim) covers(other Claim) bool {
	atItsAddress := c.Addr == other.Addr || c.Addr == wildcard(other.Addr) && !other.Remote
	return atItsAddress && c.Protocol == other.Protocol && c.Port == other.Port
}

func wildcard(a netip.Addr) netip.Addr {
	if a.Is4() {
		return netip.IPv4Unspecified()
	}
	return netip.IPv6Unspecified()
}

// OfService reports whether a Service has made the claim, rather than a pod or a process.
func (c Claim) OfService() bool {
	return c.Kind == nodemeta.ExternalIP || c.Kind == nodemeta.NodePort || c.Kind == nodemeta.LoadBalancer || c.Kind == Relay
}

// IsTotal reports whether the loser gets none of the traffic that it has claimed.
func (c Conflict) IsTotal() bool { return c.Owner.covers(c.Loser) }

// Subject returns the claim of the Service or pod that is told about the conflict: the loser, unless that is a process.
func (c Conflict) Subject() Claim {
	if c.Loser.Kind == Process {
		return c.Owner
	}
	return c.Loser
}

// String describes the conflict to the users of its Subject. It names no object of another namespace.
func (c Conflict) String() string {
	subject := c.Subject()
	port := fmt.Sprintf("%s %d/%s", subject.Kind, subject.Port, subject.Protocol)
	if !c.IsTotal() {
		port += " at " + c.Owner.Addr.String()
	}

	if c.Loser.Kind == Process {
		return port + " hides a host process, by which that port is in use"
	}
	return port + " is not served: " + c.Cause()
}

// Cause describes the owner to the users of a loser that is not a process.
func (c Conflict) Cause() string {
	switch {
	case c.Owner.Kind == Reserved:
		return "the port is reserved for the API server, the node API, etcd, the registry or the tunnels"
	case c.Owner.Kind == Process:
		return "the port is in use by a host process"
	case c.Owner.Namespace != c.Loser.Namespace:
		return fmt.Sprintf("the port is in use by another namespace's %s", c.Owner.Kind)
	}
	return fmt.Sprintf("the port is in use by the %s of %s", c.Owner.Kind, c.Owner.Name)
}
