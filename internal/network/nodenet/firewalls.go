package nodenet

import (
	"cmp"
	"net/netip"
	"slices"

	v1 "k8s.io/api/core/v1"

	"github.com/proa-project/proa/internal/kube/nodemeta"
	"github.com/proa-project/proa/internal/network/packetfilter"
	"github.com/proa-project/proa/internal/network/packetfilter/firewall"
	"github.com/proa-project/proa/internal/network/proxy"
)

// hostFirewalls has the input chains of the host's firewalls, and the ways by which other hosts get to them.
type hostFirewalls struct {
	inputs []firewall.Table
	ways   []linkAddress
}

func (n *Network) readFirewalls() (hostFirewalls, error) {
	inputs := n.Filter.Inputs()
	if len(inputs) == 0 {
		return hostFirewalls{}, nil
	}
	addrs, err := n.readLinkAddresses()
	return hostFirewalls{inputs, slices.DeleteFunc(addrs, isInternal)}, err
}

func isInternal(a linkAddress) bool { return a.name == "lo" || guestLink.MatchString(a.name) }

// JudgeSockets fills in what the firewalls of the calling thread's network namespace do with sockets in it. It is for a
// process that has no Network there.
func JudgeSockets(ports []Port) error {
	inputs, inputsErr := packetfilter.ReadInputs()
	addrs, err := linkAddresses()
	hostFirewalls{inputs, slices.DeleteFunc(addrs, isInternal)}.judgeSockets(ports, nil)
	return cmp.Or(inputsErr, err)
}

func (h hostFirewalls) judgeSockets(ports []Port, published map[proxy.ProtocolPort]bool) {
	for i := range ports {
		p := &ports[i]
		at := workloadPort{BlockedPort: nodemeta.BlockedPort{Port: p.Port, Protocol: v1.Protocol(p.Protocol)}, socket: true}
		at.published = published[proxy.ProtocolPort{Protocol: at.Protocol, Port: at.Port}]
		if !p.Address.IsUnspecified() {
			at.Address = p.Address
		} else if p.Address.Is4() { // an IPv6 socket may serve both families
			at.families = []netip.Addr{p.Address}
		}

		j := h.judge(at)
		p.Firewall, p.Remedy, p.Reason = j.Firewall, j.Remedy, j.Reason
	}
}

// judge returns a judgement without a Firewall if some other host may reach the port.
func (h hostFirewalls) judge(p workloadPort) (first firewall.Judgement) {
	for _, way := range h.ways {
		to := way.Addr
		if p.Address.IsValid() {
			to = p.Address
		} else if p.families != nil && !slices.ContainsFunc(p.families, func(a netip.Addr) bool { return a.Is4() == to.Is4() }) {
			continue
		}

		j := firewall.Judge(h.inputs, firewall.Attempt{
			Link: way.name, LinkIndex: way.link, To: netip.AddrPortFrom(to, p.Port), Protocol: string(p.Protocol),
			Published: p.published, Socket: p.socket,
		})
		if j.Firewall == "" {
			return j
		}
		if first.Firewall == "" {
			first = j
		}
	}
	return first
}
