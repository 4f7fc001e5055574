package podnet

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"syscall"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
	"golang.zx2c4.com/wireguard/wgctrl"
	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"

	"github.com/proa-project/proa/internal/network/netdump"
	"github.com/proa-project/proa/internal/network/nft"
)

const (
	wireguardPort = nft.WireGuardPort
	// wireguardOverhead is WireGuard's header overhead in excess of VXLAN's.
	wireguardOverhead = 10
	// wireguardMetric is the metric of WireGuard routes. It is below the IPv6 default of 1024, so that they win over
	// the VXLAN routes.
	wireguardMetric = 512
	// keepalive is WireGuard's persistent keepalive interval. Keepalives hold NAT mappings between the hosts open, and
	// trigger the handshake before any pod traffic.
	keepalive = 25 * time.Second
	// sessionTimeout is the handshake age at which a session is considered dead. WireGuard expires sessions after 3
	// minutes.
	sessionTimeout = 4 * time.Minute
	// stallTime is how long a session may receive nothing. One of its two ends receives a keepalive within that time.
	stallTime = keepalive + addressPeriod
	// settleTime is how long unencrypted traffic is still accepted from a local node after the first WireGuard handshake.
	// It may poll for the handshake only once per addressPeriod, and keeps sending unencrypted traffic until then.
	settleTime = 3 * addressPeriod
)

func wireguardName(clusterID string) string { return nft.WireGuardLink(clusterID) }

// wireguardLink encrypts traffic to pods on other nodes. It has routes to the peers with an active WireGuard session.
// Tunnel.mustEncrypt decides which of the others use the VXLAN link.
type wireguardLink struct {
	name       string
	own        []netip.Addr
	key        wgtypes.Key // public key
	missing    error       // why WireGuard is unavailable; never retried
	configured []Peer      // peers configured by the last sync
	responsive []Peer      // peers with routes over this link
	received   map[wgtypes.Key]reception
	since      map[wgtypes.Key]time.Time // when each responsive peer got its routes
	now        func() time.Time
}

// reception is how much a session has received, and when that last changed.
type reception struct {
	bytes int64
	at    time.Time
}

func (l *wireguardLink) noteReceived(sessions []wgtypes.Peer) {
	received := make(map[wgtypes.Key]reception, len(sessions))
	for _, s := range sessions {
		last := l.received[s.PublicKey]
		if last.bytes != s.ReceiveBytes {
			last = reception{s.ReceiveBytes, l.now()}
		}
		received[s.PublicKey] = last
	}
	l.received = received
}

// settled reports whether a peer has had enough time to switch its traffic to WireGuard.
func (l *wireguardLink) settled(p Peer) bool {
	since, ok := l.since[p.Key]
	return ok && l.now().Sub(since) >= settleTime
}

// create adds the link, which is down until sync, unless it exists. It records a failure in l.missing.
func (l *wireguardLink) create() {
	if l.missing != nil || linkExists(l.name) {
		return
	}
	l.configured = nil
	err := netlink.LinkAdd(&netlink.Wireguard{LinkAttrs: netlink.LinkAttrs{Name: l.name}})
	if err != nil && !errors.Is(err, syscall.EEXIST) {
		l.missing = fmt.Errorf("create link %s: %w", l.name, err)
	}
}

// sync reconfigures the link if the peers have changed, and adds routes to the peers that have a session. If WireGuard
// is unavailable, it records the error in l.missing instead of returning it.
func (l *wireguardLink) sync(peers []Peer) error {
	if l.missing != nil {
		return nil
	}
	client, err := wgctrl.New()
	if err != nil {
		l.missing = fmt.Errorf("%w: %w", errors.ErrUnsupported, err) // the kernel has no generic netlink
		return nil
	}
	defer client.Close()
	changed := !slices.Equal(peers, l.configured)
	if changed {
		if err := l.setUp(client, max(tunnelMTU(peers)-wireguardOverhead, smallestMTU)); err != nil {
			l.missing = err
			return l.remove()
		}
	}
	device, err := client.Device(l.name)
	if err != nil {
		return fmt.Errorf("read %s: %w", l.name, err)
	}
	l.noteReceived(device.Peers)
	if l.key = device.PublicKey; changed {
		changes := peerChanges(device.Peers, peers, l.roaming(peers, device.Peers))
		if err := client.ConfigureDevice(l.name, wgtypes.Config{Peers: changes}); err != nil {
			return fmt.Errorf("configure %s: %w", l.name, err)
		}
	}
	responsive := responsivePeers(peers, device.Peers, l.now())
	if !changed && slices.Equal(responsive, l.responsive) {
		return nil
	}
	if err := l.setRoutes(responsive); err != nil {
		return err
	}
	since := make(map[wgtypes.Key]time.Time, len(responsive))
	for _, p := range responsive {
		since[p.Key] = cmp.Or(l.since[p.Key], l.now())
	}
	l.configured, l.responsive, l.since = peers, responsive, since
	return nil
}

// responsivePeers returns the peers with an active session. Keepalives trigger a new handshake every two minutes.
func responsivePeers(peers []Peer, sessions []wgtypes.Peer, now time.Time) (responsive []Peer) {
	for _, p := range peers {
		if slices.ContainsFunc(sessions, func(s wgtypes.Peer) bool {
			return s.PublicKey == p.Key && now.Sub(s.LastHandshakeTime) < sessionTimeout
		}) {
			responsive = append(responsive, p)
		}
	}
	return responsive
}

// waiting reports whether any peer with a key has no session yet.
func (l *wireguardLink) waiting(peers []Peer) bool {
	return l.missing == nil && slices.ContainsFunc(peers, func(p Peer) bool { return p.Key != wgtypes.Key{} && !slices.Contains(l.responsive, p) })
}

// remove deletes the link with its private key.
func (l *wireguardLink) remove() error {
	l.key, l.configured, l.responsive, l.since = wgtypes.Key{}, nil, nil, nil
	return removeLink(l.name)
}

// setUp gives the link its MTU and a new private key, unless it has one from a previous run.
func (l *wireguardLink) setUp(client *wgctrl.Client, mtu int) error {
	link, err := netlink.LinkByName(l.name)
	if err != nil {
		return fmt.Errorf("find link %s: %w", l.name, err)
	}
	device, err := client.Device(l.name)
	if err != nil {
		return fmt.Errorf("read %s: %w", l.name, err)
	}
	if device.PrivateKey == (wgtypes.Key{}) {
		private, err := wgtypes.GeneratePrivateKey()
		if err != nil {
			return err
		}
		port := wireguardPort
		if err := client.ConfigureDevice(l.name, wgtypes.Config{PrivateKey: &private, ListenPort: &port}); err != nil {
			return fmt.Errorf("configure %s: %w", l.name, err)
		}
	}
	if link.Attrs().MTU != mtu {
		if err := netlink.LinkSetMTU(link, mtu); err != nil {
			return fmt.Errorf("set the MTU of %s to %d: %w", l.name, mtu, err)
		}
	}
	if err := netlink.LinkSetUp(link); err != nil {
		return fmt.Errorf("set %s up: %w", l.name, err)
	}
	return prepareNodesLink(link, l.own)
}

// roaming returns the keys of the peers whose endpoint must be left to WireGuard, which follows the source of their packets
// through a NAT: those that have a session and have not moved.
func (l *wireguardLink) roaming(peers []Peer, sessions []wgtypes.Peer) map[wgtypes.Key]bool {
	before := map[wgtypes.Key]netip.Addr{}
	for _, p := range l.configured {
		before[p.Key] = p.Machine
	}
	keys := map[wgtypes.Key]bool{}
	for _, p := range responsivePeers(peers, sessions, l.now()) {
		keys[p.Key] = cmp.Or(before[p.Key], p.Machine) == p.Machine
	}
	return keys
}

// peerChanges returns the changes that turn the link's current peers into the desired ones, without interrupting the
// sessions of peers that remain.
func peerChanges(have []wgtypes.Peer, want []Peer, roaming map[wgtypes.Key]bool) (changes []wgtypes.PeerConfig) {
	for _, h := range have {
		if !slices.ContainsFunc(want, func(p Peer) bool { return p.Key == h.PublicKey }) {
			changes = append(changes, wgtypes.PeerConfig{PublicKey: h.PublicKey, Remove: true})
		}
	}
	for _, p := range want {
		if p.Key == (wgtypes.Key{}) {
			continue
		}
		interval := keepalive
		c := wgtypes.PeerConfig{PublicKey: p.Key, PersistentKeepaliveInterval: &interval, ReplaceAllowedIPs: true}
		if !roaming[p.Key] {
			c.Endpoint = &net.UDPAddr{IP: p.Machine.AsSlice(), Port: wireguardPort}
		}
		for _, pods := range p.Ranges() {
			c.AllowedIPs = append(c.AllowedIPs, *ipNet(pods))
		}
		changes = append(changes, c)
	}
	return changes
}

// routes returns the routes to the peer's pods and to its node's own address. The kernel prefers them to
// those of the VXLAN link, since they are more specific or have a better metric.
func (l *wireguardLink) routes(link netlink.Link, p Peer) (routes []*netlink.Route) {
	for _, pods := range p.Ranges() {
		node := nodeAddr(pods)
		r := netlink.Route{LinkIndex: link.Attrs().Index, Scope: netlink.SCOPE_LINK, Priority: wireguardMetric}
		if i := slices.IndexFunc(l.own, nft.FamilyOf(node).Has); i >= 0 {
			r.Src = l.own[i].AsSlice()
		}
		for _, dst := range append(halves(pods), netip.PrefixFrom(node, node.BitLen())) {
			r.Dst = ipNet(dst)
			routes = append(routes, new(r))
		}
	}
	return routes
}

func halves(p netip.Prefix) []netip.Prefix {
	first := p.Masked().Addr().AsSlice()
	second := slices.Clone(first)
	second[p.Bits()/8] |= 0x80 >> (p.Bits() % 8)
	upper, _ := netip.AddrFromSlice(second)
	return []netip.Prefix{netip.PrefixFrom(p.Masked().Addr(), p.Bits()+1), netip.PrefixFrom(upper, p.Bits()+1)}
}

// setRoutes installs routes to the given peers and removes the link's stale routes.
func (l *wireguardLink) setRoutes(responsive []Peer) error {
	link, err := netlink.LinkByName(l.name)
	if err != nil {
		return err
	}
	var failed []error
	wanted := map[string]bool{}
	for _, p := range responsive {
		for _, r := range l.routes(link, p) {
			wanted[r.Dst.String()] = true
			failed = append(failed, netlink.RouteReplace(r))
		}
	}
	for _, own := range l.own {
		routes, err := netdump.Consistent(func() ([]netlink.Route, error) { return netlink.RouteList(link, int(nft.FamilyOf(own).Table)) })
		failed = append(failed, err)
		for i := range routes {
			r := &routes[i]
			if r.Dst == nil || r.Protocol == unix.RTPROT_KERNEL || wanted[r.Dst.String()] {
				continue
			}
			if err := netlink.RouteDel(r); !errors.Is(err, syscall.ESRCH) {
				failed = append(failed, err)
			}
		}
	}
	return errors.Join(failed...)
}
