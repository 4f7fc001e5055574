package podnet

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	corelisters "k8s.io/client-go/listers/core/v1"
	"k8s.io/client-go/tools/cache"

	"github.com/proa-project/proa/internal/config/cidrs"
	"github.com/proa-project/proa/internal/kube/nodemeta"
	"github.com/proa-project/proa/internal/network/podnet/paths"
	"github.com/proa-project/proa/internal/sys/pace"
)

// A pending WireGuard handshake is polled every responsePeriod, up to responseChecks times. After that, polling slows
// down to once per addressPeriod.
const (
	responsePeriod = 500 * time.Millisecond
	responseChecks = 40
)

// addressPeriod is the interval for checking whether this host's or the server's address has changed.
const addressPeriod = 10 * time.Second

// restForEach rate-limits tunnel syncs: each sync is followed by a pause of this duration per node in the cluster. The
// pause is about ten times as long as the sync. Without it, thousands of joining nodes would keep a CPU busy.
const restForEach = 50 * time.Microsecond

// HostAddrs are the addresses at which hosts reach each other. An unknown address is the zero value.
type HostAddrs struct {
	Own    netip.Addr // address of this host
	Server netip.Addr // address of the control plane, if it runs on another host
}

// Nodes provides the cluster's Node objects.
type Nodes interface {
	Informer() cache.SharedIndexInformer
	Lister() corelisters.NodeLister
}

// PeersConfig configures Peers. All fields but Routed are required.
type PeersConfig struct {
	Node     string
	PodCIDRs []netip.Prefix // this node's pod CIDRs
	Cluster  cidrs.Ranges
	Nodes    Nodes
	Tunnel   *Tunnel
	// ForeignPods is set if CNI plugins connect the pods, so that their traffic may bypass the tunnel.
	ForeignPods bool
	// PathsFile keeps the addresses at which other nodes respond. It must not survive a reboot.
	PathsFile string
	// Grow is called when this node's pod CIDR has been enlarged, keeping the same base address.
	Grow     func(podCIDRs []netip.Prefix) error
	Remote   bool // the control plane is on another host
	Addrs    func(context.Context) HostAddrs
	Announce func(annotation, value string) // publishes an annotation on this node's Node
	// Routed receives the accepted peers by node name, at first and after each change. It must not block or modify them.
	Routed func(map[string]Peer)
	Log    *slog.Logger
}

// Peers keeps the tunnel in sync with the cluster's nodes.
type Peers struct {
	PeersConfig
	changed           chan struct{}
	ranges            atomic.Pointer[cidrs.Ranges]
	synced            cache.DoneChecker
	unencryptedLogged bool
	routed            map[string]Peer // by node name
	rejected          map[string]error
	announced         map[string]string // the last value of each annotation

	prober    *paths.Prober // nil until there is a peer, and with proberErr
	proberErr error
	probing   sync.WaitGroup
}

// NewPeers returns a Peers and registers its event handler with the Node informer.
func NewPeers(c PeersConfig) (*Peers, error) {
	if c.Node == "" || len(c.PodCIDRs) == 0 || !c.Cluster.Cluster.IsValid() || c.Nodes == nil || c.Tunnel == nil || c.Grow == nil || c.Addrs == nil || c.Announce == nil || c.Log == nil {
		return nil, errors.New("network: all fields of PeersConfig are required")
	}
	if c.PathsFile == "" {
		return nil, errors.New("network: PeersConfig.PathsFile is required")
	}
	p := &Peers{PeersConfig: c, changed: make(chan struct{}, 1), announced: map[string]string{}}
	p.ranges.Store(&c.Cluster)
	notify := func(any) { p.notify() }
	registration, err := c.Nodes.Informer().AddEventHandler(cache.ResourceEventHandlerFuncs{
		AddFunc: notify, DeleteFunc: notify,
		UpdateFunc: func(old, current any) {
			// Most updates are node heartbeats; ignore those.
			before, now := old.(*v1.Node), current.(*v1.Node)
			differs := func(annotation string) bool { return before.Annotations[annotation] != now.Annotations[annotation] }
			if !slices.Equal(before.Spec.PodCIDRs, now.Spec.PodCIDRs) || slices.ContainsFunc(nodemeta.PeerAnnotations(), differs) {
				notify(now)
			}
		},
	})
	if err != nil {
		return nil, err
	}
	p.synced = registration.HasSyncedChecker()
	return p, nil
}

// SetRanges updates the cluster CIDRs against which peers are validated, and triggers a sync.
func (p *Peers) SetRanges(r cidrs.Ranges) {
	p.ranges.Store(&r)
	p.notify()
}

func (p *Peers) notify() { pace.Wake(p.changed) }

// Run keeps the tunnel's peers in sync with the cluster's nodes until ctx is canceled.
func (p *Peers) Run(ctx context.Context) error {
	if !cache.WaitFor(ctx, "", p.synced) {
		return nil
	}
	defer p.probing.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	removals, err := watchRemovals(ctx)
	if err != nil {
		return err
	}
	ticker := time.NewTicker(addressPeriod)
	defer ticker.Stop()
	addrs := p.Addrs(ctx)
	for checks := 0; ; checks++ {
		nodes, err := p.Nodes.Lister().List(labels.Everything())
		if err == nil {
			p.followPodCIDRs()
			err = p.Tunnel.Sync(p.accept(ctx, nodes, addrs))
		}
		if err != nil {
			p.Log.Warn("Pods on some nodes are unreachable", "err", err)
		}
		if !pace.Sleep(ctx, time.Duration(len(nodes))*restForEach) {
			return nil
		}
		var resp <-chan time.Time
		if p.announceKey() && checks < responseChecks {
			resp = time.After(responsePeriod)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-resp:
		case <-p.changed:
			checks = 0
		case links, ok := <-removals:
			if !ok {
				return removalsEnded(ctx)
			}
			p.Tunnel.forget(links)
		case <-ticker.C:
			addrs = p.refresh(ctx, addrs)
			p.announceSources(addrs.Own)
		}
	}
}

// followPodCIDRs adopts this node's pod CIDRs if they have grown.
func (p *Peers) followPodCIDRs() {
	n, err := p.Nodes.Lister().Get(p.Node)
	if err != nil {
		return
	}
	now, err := podCIDRsOf(n, *p.ranges.Load())
	if err != nil || len(now) != len(p.PodCIDRs) || slices.Equal(now, p.PodCIDRs) {
		return
	}
	for i, old := range p.PodCIDRs {
		if now[i].Addr() != old.Addr() || now[i].Bits() > old.Bits() {
			// A pod CIDR can only grow in place. If it has moved or shrunk, the Node was recreated; ignore the change.
			return
		}
	}
	if err := p.Grow(now); err != nil {
		p.Log.Warn("Failed to apply the node's enlarged pod CIDR", "podCIDRs", now, "err", err)
		return
	}
	p.Log.Info("The node's pod CIDR has grown", "old", p.PodCIDRs, "new", now)
	p.PodCIDRs = now
}

// announceKey publishes the WireGuard public key and reports whether any peer has yet to complete a handshake.
func (p *Peers) announceKey() (waiting bool) {
	e, text := p.Tunnel.Encryption(), ""
	if e.Key != (wgtypes.Key{}) {
		text = e.Key.String()
	}
	p.announce(nodemeta.WireGuardKey, text)
	lack := ""
	if e.Exempt {
		lack = "true"
	}
	p.announce(nodemeta.NoWireGuard, lack)
	if e.Exempt && !p.unencryptedLogged && !p.Tunnel.RequireEncryption {
		p.unencryptedLogged = true
		p.Log.Warn("Traffic to other nodes is not encrypted because this host has no WireGuard", "err", e.Missing)
	}
	return e.Waiting
}

// refresh returns the current addresses, or the old ones while the host is offline.
func (p *Peers) refresh(ctx context.Context, old HostAddrs) HostAddrs {
	now := p.Addrs(ctx)
	if !now.Own.IsValid() || p.Remote && !now.Server.IsValid() {
		return old
	}
	if now.Own != old.Own {
		p.Log.Info("The host's address has changed", "old", old.Own, "new", now.Own)
	}
	p.announce(nodemeta.MachineAddress, now.Own.String())
	return now
}

// accept returns the nodes that pass validation as peers, and logs each rejected node once.
func (p *Peers) accept(ctx context.Context, nodes []*v1.Node, addrs HostAddrs) []Peer {
	c := claims{self: p.Node, own: p.PodCIDRs, cluster: *p.ranges.Load(), addrs: addrs, routed: p.routed}
	c.local = slices.ContainsFunc(nodes, func(n *v1.Node) bool { return n.Name == p.Node && isLocal(n) })
	accepted, rejected := c.peers(nodes)
	for name, err := range rejected {
		if p.rejected[name] == nil {
			p.Log.Warn("Not routing to a node's pods", "node", name, "err", err)
		}
	}
	changed := !maps.Equal(accepted, p.routed)
	if p.Routed != nil && (changed || p.routed == nil) {
		p.Routed(accepted)
	}
	if p.routed, p.rejected = accepted, rejected; changed {
		p.announceSources(addrs.Own)
	}
	p.startProber(ctx)
	return p.verified(nodes, c)
}

// announceSources updates this node's nodemeta.TunnelSources.
func (p *Peers) announceSources(own netip.Addr) {
	p.announce(nodemeta.TunnelSources, ownSources(slices.Collect(maps.Values(p.routed)), own))
}

// announce publishes an annotation, unless this node's Node has it and no other value is on its way there.
func (p *Peers) announce(annotation, value string) {
	n, err := p.Nodes.Lister().Get(p.Node)
	last, pending := p.announced[annotation]
	if (err == nil && n.Annotations[annotation] != value) || (pending && last != value) {
		p.announced[annotation] = value
		p.Announce(annotation, value)
	}
}
