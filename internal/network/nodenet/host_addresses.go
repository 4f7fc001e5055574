package nodenet

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
	v1 "k8s.io/api/core/v1"

	"github.com/proa-project/proa/internal/kube/nodemeta"
	"github.com/proa-project/proa/internal/network/netdump"
	"github.com/proa-project/proa/internal/network/podnet"
	"github.com/proa-project/proa/internal/network/proxy"
	"github.com/proa-project/proa/internal/sys/pace"
)

// addressPeriod is how often the host's addresses are read. It bounds the failover time of a virtual IP.
const addressPeriod = 2 * time.Second

var (
	// clusterLink matches the links of all clusters on the host.
	clusterLink = regexp.MustCompile(`^(proa.?[0-9a-f]{8}$|p[0-9a-f]{5}_)`)
	// engineBridge matches the bridges of container engines and hypervisors, which only their guests can reach.
	engineBridge = regexp.MustCompile(`^(docker|br-|podman|cni|virbr|lx[cd]br)`)
)

// linkAddress is an address of the host, with the index and name of its link.
type linkAddress struct {
	netip.Addr
	link int
	name string
}

// readHostAddresses returns the addresses at which this host serves public load balancers, the most useful ones first.
func (n *Network) readHostAddresses() (addrs []netip.Addr, err error) {
	all, err := n.readLinkAddresses()
	for _, a := range all[:min(len(all), nodemeta.MaxHostAddresses)] {
		addrs = append(addrs, a.Addr)
	}
	return addrs, err
}

// readLinkAddresses returns the addresses at which other hosts may reach this one, the most useful ones first.
func (n *Network) readLinkAddresses() ([]linkAddress, error) {
	if n.cfg.Enclosed {
		return nil, nil
	}
	addrs, err := linkAddresses()
	return slices.DeleteFunc(addrs, func(a linkAddress) bool { return n.inCluster(a.Addr) || a.Addr == n.floatingIP }), err
}

// linkAddresses is like readLinkAddresses, for the calling thread's network namespace and no particular cluster.
func linkAddresses() ([]linkAddress, error) {
	all, err := netdump.Consistent(func() ([]netlink.Addr, error) { return netlink.AddrList(nil, netlink.FAMILY_ALL) })
	if err != nil {
		return nil, fmt.Errorf("list the host's addresses: %w", err)
	}
	slices.SortStableFunc(all, func(a, b netlink.Addr) int { return cmp.Compare(a.LinkIndex, b.LinkIndex) })

	var first, last []linkAddress
	for _, a := range all {
		addr, _ := netip.AddrFromSlice(a.IP)
		addr = addr.Unmap()
		temporary := addr.Is6() && a.Flags&unix.IFA_F_TEMPORARY != 0
		if !addr.IsGlobalUnicast() || temporary {
			continue
		}

		switch link, err := netlink.LinkByIndex(a.LinkIndex); {
		case err != nil || clusterLink.MatchString(link.Attrs().Name): // after an error, the link is gone
		case link.Attrs().Name == "lo" || engineBridge.MatchString(link.Attrs().Name):
			last = append(last, linkAddress{addr, a.LinkIndex, link.Attrs().Name})
		default:
			first = append(first, linkAddress{addr, a.LinkIndex, link.Attrs().Name})
		}
	}

	return slices.Concat(first, last), nil
}

// inCluster reports whether an address belongs to the cluster's pods, nodes or Services.
func (n *Network) inCluster(a netip.Addr) bool {
	ranges := slices.Concat(n.cfg.Cluster.Ranges.All(), n.AddedRanges())
	return slices.ContainsFunc(ranges, func(r netip.Prefix) bool { return r.Contains(a) })
}

// followHostAddresses passes changes of the host's addresses and links on until ctx is cancelled.
func (n *Network) followHostAddresses(ctx context.Context, c PeersConfig) {
	for known := n.hostAddresses; !n.cfg.Enclosed; {
		if !pace.Sleep(ctx, addressPeriod) {
			return
		}

		n.Pods.FilterBridges()
		if err := n.updateLinks(c.Pods()); err != nil {
			n.cfg.Log.Warn("The packet filter does not know the host's current links", "err", err)
		}
		if addrs, err := n.readHostAddresses(); err != nil {
			n.cfg.Log.Warn("Load balancers keep their addresses", "err", err)
		} else if !slices.Equal(addrs, known) {
			known = addrs
			n.proxy.SetHostAddresses(addrs)
			c.Announce(nodemeta.HostAddresses, nodemeta.JoinAddresses(addrs))
		}
	}
}

// mappedPorts returns the port mappings that have no relay, because the node's port is the host's.
func (n *Network) mappedPorts() map[proxy.ProtocolPort]bool {
	mapped := map[proxy.ProtocolPort]bool{}
	for _, m := range n.cfg.Mappings {
		port := proxy.ProtocolPort{Protocol: v1.ProtocolTCP, Port: m.Node}
		if m.UDP {
			port.Protocol = v1.ProtocolUDP
		}
		if !n.cfg.Enclosed && m.Host.Addr().IsUnspecified() && m.Host.Port() == m.Node {
			mapped[port] = true
		}
	}
	return mapped
}

// publishedPorts returns mappedPorts for the pod network.
func (n *Network) publishedPorts() (ports []podnet.HostPort) {
	for p := range n.mappedPorts() {
		ports = append(ports, podnet.HostPort{Protocol: strings.ToLower(string(p.Protocol)), HostPort: p.Port})
	}
	return ports
}
