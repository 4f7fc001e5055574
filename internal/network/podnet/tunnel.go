package podnet

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"

	"github.com/proa-project/proa/internal/network/netdump"
	"github.com/proa-project/proa/internal/network/nft"
	"github.com/proa-project/proa/internal/sys/advice"
)

const (
	tunnelPort = nft.VXLANPort
	// tunnelOverhead4 and tunnelOverhead6 are the sizes of the outer Ethernet, IP, UDP and VXLAN headers.
	tunnelOverhead4, tunnelOverhead6 = 50, 70
	// smallestMTU is the minimum link MTU that IPv6 requires, and the lower bound for the tunnel's MTU.
	smallestMTU = 1280
)

// Peer is another node: its pod CIDRs, one per IP family, and the host address that is its tunnel endpoint.
type Peer struct {
	Pods       netip.Prefix
	SecondPods netip.Prefix // pod CIDR of the secondary IP family; zero in a single-stack cluster
	Machine    netip.Addr
	Key        wgtypes.Key // WireGuard public key; zero if it has none
	sources    sources

	noWireGuard bool // it has reported that it cannot encrypt
	sameHost    bool // it is a local node, or this node is

	// These fields are set only if pings have shown that they differ from Machine and tunnelPort.
	published, translated netip.Addr // further sources of the peer's packets
	port                  uint16     // at which the peer receives VXLAN
}

// MayShareHost reports whether the peer or this node is a local node.
func (p Peer) MayShareHost() bool { return p.sameHost }

// Ranges returns the peer's pod CIDRs.
func (p Peer) Ranges() []netip.Prefix {
	if p.SecondPods.IsValid() {
		return []netip.Prefix{p.Pods, p.SecondPods}
	}
	return []netip.Prefix{p.Pods}
}

// hardwareAddr returns the MAC address of the peer's end of the tunnel.
func (p Peer) hardwareAddr() net.HardwareAddr { return hardwareAddr(nodeAddr(p.Pods)) }

// Tunnel carries packets to pods on other nodes over VXLAN. Sync writes all neighbor and FDB entries statically, with
// no learning or flooding (docs/adr/0006-second-nodes.md). The link exists only while there are peers.
type Tunnel struct {
	// RequireEncryption disables VXLAN: a peer that does not respond by WireGuard is unreachable. It must be set before
	// the first Sync.
	RequireEncryption bool
	// Bind, if set, is the only address at which peers reach this host. It must be set before the first Sync.
	Bind netip.Addr

	clusterID string
	name      string
	vni       uint32
	pods      []netip.Prefix // this node's pod CIDRs
	own       []netip.Addr   // this node's address in each of its pod CIDRs
	filter    PacketFilter

	mu        sync.Mutex
	tables    map[*nft.Family]*nft.Table // the tables last passed to filter.Apply
	peers     []Peer                     // peers passed to the last Sync
	applied   []Peer                     // peers applied by the last Sync; nil if it failed
	closed    bool                       // the last Sync had no peers, and removed the links
	wireguard wireguardLink
	withheld  map[netip.Prefix]time.Time // by pod CIDR, since when each peer that must encrypt has had no session
}

// NewTunnel returns a tunnel without peers. The VXLAN network identifier, of which 24 bits are
// used, must be the same on all nodes of a cluster and differ between clusters whose nodes
// share a network.
func NewTunnel(clusterID string, vni uint32, pods []netip.Prefix, filter PacketFilter) *Tunnel {
	t := &Tunnel{clusterID: clusterID, name: tunnelName(clusterID), vni: vni & (1<<24 - 1), pods: pods, filter: filter, tables: map[*nft.Family]*nft.Table{}}
	for _, p := range pods {
		t.own = append(t.own, nodeAddr(p))
	}
	t.wireguard = wireguardLink{name: wireguardName(clusterID), own: t.own, now: time.Now}
	return t
}

// ownIn returns this node's address in a family, or false if the cluster does not use that family.
func (t *Tunnel) ownIn(f *nft.Family) (netip.Addr, bool) {
	i := slices.IndexFunc(t.own, f.Has)
	if i < 0 {
		return netip.Addr{}, false
	}
	return t.own[i], true
}

// pingNetwork returns the VXLAN network identifier of pings.
func (t *Tunnel) pingNetwork() uint32 { return t.vni ^ 1<<23 }

// receivesEncrypted reports whether packets of the peer have recently arrived over WireGuard.
func (t *Tunnel) receivesEncrypted(p Peer) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.wireguard.now().Sub(t.wireguard.received[p.Key].at) < stallTime
}

func tunnelName(clusterID string) string { return nft.VXLANLink(clusterID) }

// Sync configures the tunnel for exactly the given peers, and removes the entries of all others.
func (t *Tunnel) Sync(peers []Peer) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	peers = slices.Clone(peers)
	slices.SortFunc(peers, func(a, b Peer) int { return a.Pods.Addr().Compare(b.Pods.Addr()) })
	if t.peers = peers; len(peers) == 0 {
		if t.closed {
			return nil
		}
		err := t.close()
		t.closed = err == nil
		return err
	}
	t.closed = false
	t.wireguard.create()

	// Update the nftables rules before the links are up, so that they are never unfiltered. Do so on every sync, because
	// the rules depend on which peers currently use WireGuard.
	if err := t.guard(peers); err != nil {
		return fmt.Errorf("filter packets of other nodes: %w", err)
	}
	err := t.encrypt(peers)
	t.noteWithheld()
	return errors.Join(err, t.syncPlaintext(slices.DeleteFunc(slices.Clone(peers), t.mustEncrypt)))
}

// close removes the links to other nodes.
func (t *Tunnel) close() error {
	t.applied, t.withheld = nil, nil
	err := errors.Join(removeLink(t.name), t.wireguard.remove())
	if len(t.tables) == 0 {
		return err // no filter rules were ever installed, so there are none to update
	}
	return errors.Join(err, t.guard(nil))
}

func (t *Tunnel) syncPlaintext(peers []Peer) error {
	if len(peers) == 0 {
		t.applied = nil
		return removeLink(t.name)
	}
	if slices.Equal(peers, t.applied) && linkExists(t.name) {
		return nil
	}
	t.applied = nil
	err := t.apply(peers)
	// EAFNOSUPPORT means that the peers' host addresses have switched between IPv4 and IPv6 since the VXLAN link was
	// created. Recreate the link.
	if errors.Is(err, syscall.EAFNOSUPPORT) {
		err = errors.Join(removeLink(t.name), t.apply(peers))
	}
	if err == nil {
		t.applied = peers
	}
	return err
}

// forget forces a full rewrite on the next Sync if the given link indexes include a tunnel link.
func (t *Tunnel) forget(links map[int]bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.peers) == 0 {
		// Without peers there are no tunnel links. Skip the lookups, because every pod deletion triggers this call.
		return
	}
	for _, name := range []string{t.name, t.wireguard.name} {
		if link, err := netlink.LinkByName(name); err == nil && (links[link.Attrs().Index] || links[everyLink]) {
			t.applied, t.wireguard.configured = nil, nil
		}
	}
}

// encrypt routes traffic over WireGuard to all peers that have completed a handshake.
func (t *Tunnel) encrypt(peers []Peer) error {
	if err := t.wireguard.sync(peers); err != nil {
		return fmt.Errorf("encrypt packets to other nodes: %w", err)
	}
	if t.RequireEncryption && t.wireguard.missing != nil {
		return fmt.Errorf("encryption is required: %w", t.wireguard.missing)
	}
	return nil
}

// Encryption is the state of a node's WireGuard link.
type Encryption struct {
	Key     wgtypes.Key // public key; zero if there is no WireGuard link, as in a single-node cluster
	Waiting bool        // a peer with a key has not completed a handshake
	Missing error       // why the host cannot use WireGuard
	// Exempt is set if that lets the host send plaintext.
	Exempt bool
}

// Encryption returns the state after the last Sync.
func (t *Tunnel) Encryption() Encryption {
	t.mu.Lock()
	defer t.mu.Unlock()
	return Encryption{Key: t.wireguard.key, Waiting: t.wireguard.waiting(t.peers), Missing: t.wireguard.missing, Exempt: t.exempt()}
}

// Encrypts reports whether traffic to the node with the given primary pod CIDR is encrypted, or not sent at all.
func (t *Tunnel) Encrypts(pods netip.Prefix) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	i := slices.IndexFunc(t.peers, func(p Peer) bool { return p.Pods == pods })
	return i < 0 || t.mustEncrypt(t.peers[i]) || slices.Contains(t.wireguard.responsive, t.peers[i])
}

// Problem returns an error, with a suggested fix, if encryption is required but some peers are unreachable over
// WireGuard, or if the host has WireGuard but cannot set it up.
func (t *Tunnel) Problem() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch silent := len(t.peers) - len(t.wireguard.responsive); {
	case t.wireguard.missing != nil && !t.exempt() && len(t.withheld) > 0 && !t.RequireEncryption:
		return advice.Errorf("other nodes are unreachable, because WireGuard failed to start (%w): free UDP port %d, and run %s",
			t.wireguard.missing, wireguardPort, advice.Run("restart"))
	case !t.RequireEncryption || silent == 0:
		return nil
	case t.wireguard.missing != nil:
		return advice.Errorf("encryption is required, and this host has no WireGuard (%w): run `modprobe wireguard` and %s", t.wireguard.missing, advice.Run("restart"))
	default:
		return fmt.Errorf("encryption is required, and %d of %d other nodes do not respond by WireGuard: check that they have it, and that UDP port %d is open", silent, len(t.peers), wireguardPort)
	}
}

func (t *Tunnel) apply(peers []Peer) error {
	link, err := t.ensureLink(peers)
	if err != nil {
		return err
	}
	return errors.Join(t.deleteStale(link, peers), t.add(link, peers))
}

func hostsIn(f *nft.Family, peers []Peer) (addrs []netip.Addr) {
	for _, p := range peers {
		if f.Has(p.Machine) {
			addrs = append(addrs, p.Machine)
		}
	}
	return addrs
}

// ensureLink creates the VXLAN link if necessary, configures it and returns it.
func (t *Tunnel) ensureLink(peers []Peer) (netlink.Link, error) {
	mtu := tunnelMTU(peers)
	link, err := netlink.LinkByName(t.name)
	if errors.As(err, &netlink.LinkNotFoundError{}) {
		wanted := &netlink.Vxlan{
			LinkAttrs: netlink.LinkAttrs{Name: t.name, MTU: mtu, HardwareAddr: hardwareAddr(t.own[0])},
			VxlanId:   int(t.vni), Port: tunnelPort, Learning: false,
			// With one source port, both directions are one flow, which passes a NAT. See oneSourcePort.
			PortLow: tunnelPort, PortHigh: tunnelPort + 1,
		}
		if len(hostsIn(nft.IPv4, peers)) == 0 { // a VXLAN link has a single underlay IP family
			wanted.SrcAddr = net.IPv6unspecified
		}
		err = netlink.LinkAdd(wanted)
		if err == nil {
			link, err = netlink.LinkByName(t.name)
		}
	}
	if err != nil {
		return nil, fmt.Errorf("create link %s to other nodes: %w", t.name, err)
	}
	if link.Attrs().MTU != mtu {
		if err := netlink.LinkSetMTU(link, mtu); err != nil {
			return nil, fmt.Errorf("set the MTU of %s to %d: %w", t.name, mtu, err)
		}
	}
	if err := netlink.LinkSetUp(link); err != nil {
		return nil, fmt.Errorf("set %s up: %w", t.name, err)
	}
	return link, prepareNodesLink(link, t.own)
}

// tunnelMTU returns the largest packet size, in bytes, that reaches every peer without fragmentation.
func tunnelMTU(peers []Peer) int {
	mtu, overhead := ethernetMTU, tunnelOverhead4
	for _, p := range peers {
		if p.Machine.Is6() {
			overhead = tunnelOverhead6
		}
		mtu = min(mtu, pathMTU(p.Machine))
	}
	return max(mtu-overhead, smallestMTU)
}

// routesTo returns the routes to a peer's pods, with the peer's node address as the gateway. The routes rely on two
// other entries: a neighbor entry maps the gateway to a MAC address, and an FDB entry maps that MAC address to the
// peer's host.
func (t *Tunnel) routesTo(link netlink.Link, pods netip.Prefix) []*netlink.Route {
	index, node := link.Attrs().Index, nodeAddr(pods)
	r := &netlink.Route{LinkIndex: index, Dst: ipNet(pods), Gw: node.AsSlice(), Flags: int(netlink.FLAG_ONLINK)}
	if own, ok := t.ownIn(nft.FamilyOf(node)); ok {
		r.Src = own.AsSlice()
	}
	if node.Is4() {
		return []*netlink.Route{r}
	}
	// For IPv6, replace the onlink flag with a host route to the gateway. The kernel rejects the flag if another route
	// already covers the gateway, and our route for the cluster CIDR does.
	r.Flags = 0
	return []*netlink.Route{{LinkIndex: index, Dst: hostNet(node), Scope: netlink.SCOPE_LINK}, r}
}

func neighbourEntry(link netlink.Link, p Peer, pods netip.Prefix) *netlink.Neigh {
	return &netlink.Neigh{LinkIndex: link.Attrs().Index, State: netlink.NUD_PERMANENT, IP: nodeAddr(pods).AsSlice(), HardwareAddr: p.hardwareAddr()}
}

// setForwardingEntry is netlink.NeighSet for the peer's FDB entry, whose port that function cannot set.
func setForwardingEntry(link netlink.Link, p Peer) error {
	request := nl.NewNetlinkRequest(unix.RTM_NEWNEIGH, unix.NLM_F_CREATE|unix.NLM_F_REPLACE|unix.NLM_F_ACK)
	request.AddData(&netlink.Ndmsg{
		Family: unix.AF_BRIDGE, Index: uint32(link.Attrs().Index), State: netlink.NUD_PERMANENT, Flags: netlink.NTF_SELF,
	})
	request.AddData(nl.NewRtAttr(netlink.NDA_LLADDR, p.hardwareAddr()))
	request.AddData(nl.NewRtAttr(netlink.NDA_DST, p.Machine.AsSlice()))
	request.AddData(nl.NewRtAttr(netlink.NDA_PORT, binary.BigEndian.AppendUint16(nil, cmp.Or(p.port, tunnelPort))))
	_, err := request.Execute(unix.NETLINK_ROUTE, 0)
	return err
}

func (t *Tunnel) add(link netlink.Link, peers []Peer) error {
	var failed []error
	for _, p := range peers {
		err := setForwardingEntry(link, p)
		for _, pods := range p.Ranges() {
			err = errors.Join(err, netlink.NeighSet(neighbourEntry(link, p, pods)))
			for _, r := range t.routesTo(link, pods) {
				err = errors.Join(err, netlink.RouteReplace(r))
			}
		}
		if err != nil {
			failed = append(failed, fmt.Errorf("tunnel to the pods %s at %s: %w", p.Pods, p.Machine, err))
		}
	}
	return errors.Join(failed...)
}

// deleteStale removes the entries of nodes that are gone or have another address now.
func (t *Tunnel) deleteStale(link netlink.Link, peers []Peer) error {
	var failed []error
	note := func(err error) {
		if err != nil && !errors.Is(err, syscall.ESRCH) && !errors.Is(err, syscall.ENOENT) {
			failed = append(failed, fmt.Errorf("remove an entry of %s: %w", t.name, err))
		}
	}
	families := []int{unix.AF_BRIDGE}
	for _, own := range t.own {
		families = append(families, int(nft.FamilyOf(own).Table))
	}
	for _, family := range families {
		entries, err := netdump.Consistent(func() ([]netlink.Neigh, error) { return netlink.NeighList(link.Attrs().Index, family) })
		note(err)
		for i := range entries {
			e := &entries[i]
			if e.State == netlink.NUD_PERMANENT && !slices.ContainsFunc(peers, func(p Peer) bool { return belongsTo(e, family, p) }) {
				if family == unix.AF_BRIDGE {
					e.IP = net.IPv4zero // matches the entry whatever its port
				}
				note(netlink.NeighDel(e))
			}
		}
		if family == unix.AF_BRIDGE {
			continue
		}
		routes, err := netdump.Consistent(func() ([]netlink.Route, error) { return netlink.RouteList(link, family) })
		note(err)
		for i := range routes {
			r := &routes[i]
			if isOfPeer(r) && !slices.ContainsFunc(peers, func(p Peer) bool { return leadsTo(r, p) }) {
				note(netlink.RouteDel(r))
			}
		}
	}
	return errors.Join(failed...)
}

// isOfPeer reports whether r is one of our routes to a peer node, as opposed to a route that the kernel adds for an
// IPv6 link or address. Deleting one of those would trigger another Sync, which would bring it back.
func isOfPeer(r *netlink.Route) bool {
	if r.Dst == nil || r.Protocol == unix.RTPROT_KERNEL {
		return false
	}
	ones, bits := r.Dst.Mask.Size()
	return r.Gw != nil || ones == bits
}

func leadsTo(r *netlink.Route, p Peer) bool {
	return slices.ContainsFunc(p.Ranges(), func(pods netip.Prefix) bool {
		to := r.Dst.String()
		return to == ipNet(pods).String() || to == hostNet(nodeAddr(pods)).String()
	})
}

func belongsTo(e *netlink.Neigh, family int, p Peer) bool {
	ip, ok := netip.AddrFromSlice(e.IP)
	if !ok || e.HardwareAddr.String() != p.hardwareAddr().String() {
		return false
	}
	if family == unix.AF_BRIDGE {
		return ip.Unmap() == p.Machine
	}
	return slices.ContainsFunc(p.Ranges(), func(pods netip.Prefix) bool { return ip.Unmap() == nodeAddr(pods) })
}

func removeLink(name string) error {
	link, err := netlink.LinkByName(name)
	if errors.As(err, &netlink.LinkNotFoundError{}) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("find link %s: %w", name, err)
	}
	return netlink.LinkDel(link)
}
