package podnet

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"strings"
	"syscall"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/config/cidrs"
	"github.com/proa-project/proa/internal/network/netdump"
	"github.com/proa-project/proa/internal/sys/advice"
)

// rulePriority makes our routing rules precede the rules of VPNs, such as strongSwan (220) and Tailscale (5270).
const rulePriority = 98

// routingRule returns a rule that looks up a range in the main table, which holds all our routes, before any VPN's
// table.
func routingRule(to *net.IPNet) *netlink.Rule {
	rule := netlink.NewRule()
	rule.Priority, rule.Dst, rule.Table = rulePriority, to, unix.RT_TABLE_MAIN
	return rule
}

// ignoreWithoutRules filters the error from changing a routing rule. It ignores the given expected error, and errors
// that mean that the kernel lacks policy routing. Such a kernel has only one routing table, so it needs no rule.
func ignoreWithoutRules(err, expected error) error {
	if errors.Is(err, expected) || errors.Is(err, syscall.EOPNOTSUPP) || errors.Is(err, syscall.EAFNOSUPPORT) {
		return nil
	}
	return err
}

func addRoutingRule(to netip.Prefix) error {
	if err := ignoreWithoutRules(netlink.RuleAdd(routingRule(ipNet(to))), syscall.EEXIST); err != nil {
		return fmt.Errorf("add a routing rule for %s: %w", to, err)
	}
	return nil
}

// removeRoutingRules removes the rules for the CIDRs that are routed to the named link. It must be called before that
// link is deleted.
func removeRoutingRules(nodeLink string) error {
	link, err := netlink.LinkByName(nodeLink)
	if errors.As(err, &netlink.LinkNotFoundError{}) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("find link %s: %w", nodeLink, err)
	}
	routes, err := netdump.Consistent(func() ([]netlink.Route, error) { return netlink.RouteList(link, netlink.FAMILY_ALL) })
	for _, r := range routes {
		if r.Dst != nil && r.Protocol != unix.RTPROT_KERNEL {
			err = errors.Join(err, ignoreWithoutRules(netlink.RuleDel(routingRule(r.Dst)), syscall.ENOENT))
		}
	}
	if err != nil {
		return fmt.Errorf("remove routing rules: %w", err)
	}
	return nil
}

// Problem returns an error, with a suggested fix, if routes of other software divert traffic for the cluster's CIDRs,
// or if a bridge bypasses the packet filter. The rest of the cluster keeps working despite such an error.
func (n *Network) Problem() error {
	used, err := netdump.Routes(n.config.hasIPv6())
	if err != nil {
		return err
	}
	problems := []error{n.filterBridges(bridgeSysctls, nil)}
	for _, s := range n.current().Subnets {
		ranges := s.allRanges()
		if n.config.ForeignPods {
			ranges = cidrs.Ranges{Service: s.Service}.Services() // check only the Service CIDR, because CNI plugins manage the pod routes
		}
		for _, own := range ranges {
			if err := n.leftoverLink(own, used); err != nil {
				return err // it would be reported again for the other IP family
			}
			problems = append(problems, n.overlappedRange(own, used), divertedRange(own))
		}
	}
	return errors.Join(problems...)
}

var (
	// pluginLink matches the links other than bridges that CNI plugins leave on a host.
	pluginLink = regexp.MustCompile(`^(flannel[.-].*|vxlan.*\.calico|cilium_host)$`)
	// engineBridge matches the bridges of container engines and hypervisors, which would create them again.
	engineBridge = regexp.MustCompile(`^(docker|br-|(cni-)?podman|(vir|lx[cd]|incus)br)`)
)

// leftoverLink returns an error if a link that CNI plugins seem to have left has a route inside the range.
func (n *Network) leftoverLink(own netip.Prefix, used []netdump.Route) error {
	if n.config.ForeignPods {
		return nil
	}
	for _, u := range othersRoutes(n.config.ClusterID, used) {
		if u.Inside(own) && (pluginLink.MatchString(u.Link) || isUnusedBridge(u.Link)) {
			return fmt.Errorf("the link %[1]s, probably left by a CNI plugin, has a route to %[2]s, inside the cluster's range %[3]s: "+
				"unless other software uses it, delete it with `ip link del %[1]s`", u.Link, u.To, own)
		}
	}
	return nil
}

func isUnusedBridge(name string) bool {
	link, err := netlink.LinkByName(name)
	if err != nil || link.Type() != "bridge" || engineBridge.MatchString(name) || strings.HasPrefix(name, nodeLinkPrefix) {
		return false
	}
	ports, err := portsOf(link.Attrs().Index)
	return err == nil && len(ports) == 0
}

func (n *Network) overlappedRange(own netip.Prefix, used []netdump.Route) error {
	for _, u := range used {
		if u.Inside(own) && !isOwnLink(n.config.ClusterID, u.Link) {
			return advice.Errorf("the host has a route to %s over %s, inside the cluster's range %s, so only one of the two networks can use these addresses: "+
				"remove the route, or delete the cluster (%s) and create it again with other ranges (--cluster-cidr, --service-cidr)",
				u.To, u.Link, own, advice.Run("down --purge"))
		}
	}
	return nil
}

// divertedRange returns an error if another routing rule sends traffic for r to a different routing table.
func divertedRange(r netip.Prefix) error {
	routes, err := netlink.RouteGet(nodeAddr(r).Next().AsSlice())
	if err == nil && len(routes) > 0 && routes[0].Table > 0 && routes[0].Table != unix.RT_TABLE_MAIN && routes[0].Table != unix.RT_TABLE_LOCAL {
		return fmt.Errorf("routing table %d captures traffic to the cluster's range %s: exclude the range from the VPN, or give its rule (`ip rule`) a priority above %d", routes[0].Table, r, rulePriority)
	}
	return nil
}
