package proxy

import (
	"math"
	"net/netip"
	"slices"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"
)

// endpoint is an address and port of an EndpointSlice.
type endpoint struct {
	at          netip.AddrPort
	node        string
	ready       bool
	serving     bool
	terminating bool     // terminating, but still serving
	nodes       []string // topology hints: the nodes and zones that should use this endpoint
	zones       []string
}

type endpoints []endpoint

// portKey identifies the port of a Service in one IP family.
type portKey struct {
	family   discovery.AddressType
	name     string
	protocol v1.Protocol
}

// slicePort is a port of an EndpointSlice.
type slicePort struct {
	slice     *discovery.EndpointSlice
	number    uint16
	addresses int // number of addresses in the EndpointSlice
}

type slicesByPort map[portKey][]slicePort

func indexByPort(all []*discovery.EndpointSlice) slicesByPort {
	index := slicesByPort{}
	for _, s := range all {
		addresses := 0
		for i := range s.Endpoints {
			addresses += len(s.Endpoints[i].Addresses)
		}
		for _, p := range s.Ports {
			if p.Port != nil && *p.Port > 0 && *p.Port <= math.MaxUint16 { // the API does not check the range
				key := portKey{s.AddressType, ptr.Deref(p.Name, ""), ptr.Deref(p.Protocol, v1.ProtocolTCP)}
				index[key] = append(index[key], slicePort{s, uint16(*p.Port), addresses})
			}
		}
	}
	return index
}

// of looks up the EndpointSlice ports that back a Service. For each Service port, it returns one list for IPv4 and one
// for IPv6.
func (index slicesByPort) of(s *v1.Service) (all [][]slicePort) {
	for _, p := range s.Spec.Ports {
		all = append(all, index[portKey{discovery.AddressTypeIPv4, p.Name, p.Protocol}], index[portKey{discovery.AddressTypeIPv6, p.Name, p.Protocol}])
	}
	return all
}

// endpointsOf returns the endpoints behind the given EndpointSlice ports. It skips malformed addresses and those of the
// wrong IP family, because one bad address would fail the nftables transaction for all Services. It also skips loopback
// addresses, so that a Service cannot expose the node's localhost ports.
func endpointsOf(ports []slicePort) (found endpoints) {
	for _, p := range ports {
		if p.addresses == 0 {
			continue
		}
		for i := range p.slice.Endpoints {
			e, ok := endpointAt(&p.slice.Endpoints[i], p.number)
			if a := e.at.Addr(); ok && addressType(a) == p.slice.AddressType && !a.IsLoopback() {
				found = append(found, e)
			}
		}
	}
	return found
}

// endpointAt converts an endpoint of a slice. The API defines a meaning only for its first address.
func endpointAt(e *discovery.Endpoint, port uint16) (one endpoint, ok bool) {
	if len(e.Addresses) == 0 {
		return one, false
	}
	addr, err := netip.ParseAddr(e.Addresses[0])
	one = endpoint{at: netip.AddrPortFrom(addr, port), node: ptr.Deref(e.NodeName, ""),
		ready: ptr.Deref(e.Conditions.Ready, true), serving: ptr.Deref(e.Conditions.Serving, true)}
	one.terminating = one.serving && ptr.Deref(e.Conditions.Terminating, false)
	if e.Hints != nil {
		for _, h := range e.Hints.ForNodes {
			one.nodes = append(one.nodes, h.Name)
		}
		for _, h := range e.Hints.ForZones {
			one.zones = append(one.zones, h.Name)
		}
	}
	return one, err == nil
}

// forCluster returns the endpoints for the Cluster traffic policy. It prefers ready endpoints hinted for this node or
// its zone, then all ready endpoints, and finally terminating endpoints that are still serving (KEP-1669). The
// standing of their nodes comes before hints, and any endpoint that responds before a silent one.
func (all endpoints) forCluster(n Node) []netip.AddrPort {
	ready := all.filter(func(e endpoint) bool { return e.ready }).best(n.Standings)
	if len(ready) == 0 || !ready.anyResponds(n.Standings) && all.anyResponds(n.Standings) {
		return all.filter(func(e endpoint) bool { return e.terminating }).best(n.Standings).addrs()
	}
	if near, ok := ready.hintedFor(n.Name, func(e endpoint) []string { return e.nodes }); ok {
		return near.addrs()
	}
	if near, ok := ready.hintedFor(n.Zone, func(e endpoint) []string { return e.zones }); ok {
		return near.addrs()
	}
	return ready.addrs()
}

// hintedFor returns the endpoints with a topology hint for the given node or zone. It returns false if none match, or
// if any endpoint lacks hints, because incomplete hints must be ignored (KEP-2433).
func (all endpoints) hintedFor(us string, hints func(endpoint) []string) (near endpoints, ok bool) {
	for _, e := range all {
		if len(hints(e)) == 0 {
			return nil, false
		}
		if slices.Contains(hints(e), us) {
			near = append(near, e)
		}
	}
	return near, len(near) > 0
}

// forNode returns a node's ready endpoints or, if there are none, its terminating endpoints that are still serving.
func (all endpoints) forNode(name string) []netip.AddrPort {
	local := all.filter(func(e endpoint) bool { return e.node == name })
	if ready := local.filter(func(e endpoint) bool { return e.ready }); len(ready) > 0 {
		return ready.addrs()
	}
	return local.filter(func(e endpoint) bool { return e.terminating }).addrs()
}

func (all endpoints) exist() bool {
	return slices.ContainsFunc(all, func(e endpoint) bool { return e.ready || e.terminating })
}

func (all endpoints) addressesOn(node string) (addrs []netip.Addr) {
	for _, e := range all {
		if e.node == node && (e.ready || e.terminating) {
			addrs = append(addrs, e.at.Addr())
		}
	}
	return addrs
}

func (all endpoints) filter(is func(endpoint) bool) (some endpoints) {
	for _, e := range all {
		if is(e) {
			some = append(some, e)
		}
	}
	return some
}

// addrs returns the addresses in order, without duplicates.
func (all endpoints) addrs() []netip.AddrPort {
	addrs := make([]netip.AddrPort, len(all))
	for i, e := range all {
		addrs[i] = e.at
	}
	slices.SortFunc(addrs, netip.AddrPort.Compare)
	return slices.Compact(addrs)
}

// readyOn counts the ready endpoints on a node, regardless of port. A dual-stack pod counts once.
func readyOn(all []*discovery.EndpointSlice, node string) int {
	byFamily := map[bool]sets.Set[netip.Addr]{true: {}, false: {}}
	for _, s := range all {
		for i := range s.Endpoints {
			if e, ok := endpointAt(&s.Endpoints[i], 0); ok && e.node == node && e.ready {
				byFamily[e.at.Addr().Is4()].Insert(e.at.Addr())
			}
		}
	}
	return max(len(byFamily[true]), len(byFamily[false]))
}
