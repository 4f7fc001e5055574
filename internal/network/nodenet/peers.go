package nodenet

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"path/filepath"
	"strings"

	"golang.org/x/sync/errgroup"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/proa-project/proa/internal/config"
	"github.com/proa-project/proa/internal/config/cidrs"
	"github.com/proa-project/proa/internal/kube/informer"
	"github.com/proa-project/proa/internal/kube/nodemeta"
	"github.com/proa-project/proa/internal/network/podnet"
)

// PeersConfig configures the connection to other nodes.
type PeersConfig struct {
	Informers informer.Factory
	NetworkID uint32
	// Announce updates the annotations of this host's Node.
	Announce func(annotation, value string)
	// Pods returns the pods of this node.
	Pods func() []*v1.Pod
	// Grown is called after the node's pod CIDRs were enlarged.
	Grown func([]netip.Prefix)
}

// StartPeers keeps the pods of all other nodes reachable.
func (n *Network) StartPeers(ctx context.Context, components *errgroup.Group, c PeersConfig) error {
	tunnel := podnet.NewTunnel(n.cfg.Layout.ID, c.NetworkID, n.cfg.Cluster.PodRanges(), n.Filter)
	tunnel.RequireEncryption = n.cfg.Cluster.Network.RequireEncryption
	tunnel.Bind = n.cfg.Bind
	n.tunnel, n.nodes = tunnel, informer.Nodes(c.Informers).Lister()
	routed, err := n.followStandings(ctx, components, c)
	if err != nil {
		return err
	}
	peers, err := podnet.NewPeers(podnet.PeersConfig{
		Node: n.cfg.Cluster.Node, PodCIDRs: n.cfg.Cluster.PodRanges(), Cluster: n.cfg.Cluster.Ranges, Nodes: informer.Nodes(c.Informers),
		Tunnel: tunnel, PathsFile: filepath.Join(n.cfg.Layout.Run, "tunnel-paths.json"),
		Grow:   func(ranges []netip.Prefix) error { return n.growPodRanges(ranges, c.Grown) },
		Remote: n.cfg.Agent, Addrs: n.cfg.HostAddrs,
		Announce: c.Announce, ForeignPods: !n.cfg.BuiltInIPAM,
		Routed: routed, Log: n.cfg.Log,
	})
	if err != nil {
		return err
	}
	components.Go(func() error { return peers.Run(ctx) })
	components.Go(func() error { n.followHostAddresses(ctx, c); return nil })
	components.Go(func() error { n.announceFiltering(ctx, c); return nil })
	return n.followRanges(ctx, components, c.Informers, peers)
}

// tunnelProblem returns an error if the tunnel to another running node passes no traffic.
func (n *Network) tunnelProblem() error {
	get := func(name string) *v1.Node {
		node, _ := n.nodes.Get(name) // nil if there is none
		return node
	}
	if n.cfg.Bind.IsLoopback() {
		if all, _ := n.nodes.List(labels.Everything()); len(all) > 1 { // an in-memory lister never fails
			return fmt.Errorf("the cluster's other nodes cannot reach this one, because of --bind-address %s", n.cfg.Bind)
		}
	}
	if broken := nodemeta.BrokenTunnels(get(n.cfg.Cluster.Node), get); len(broken) > 0 {
		return fmt.Errorf("the tunnel to %s passes no traffic: %s", strings.Join(broken, ", "), nodemeta.TunnelRemedy)
	}
	return nil
}

// growPodRanges applies enlarged pod CIDRs. Without the built-in IPAM it does nothing: CNI plugins keep the old CIDR,
// which some of them have programmed into the kernel.
func (n *Network) growPodRanges(ranges []netip.Prefix, grown func([]netip.Prefix)) error {
	if !n.cfg.BuiltInIPAM {
		return nil
	}
	err := n.cfg.ClusterFile.Update(func(c *config.Cluster) error {
		c.SetPodRanges(ranges)
		return nil
	})
	if err != nil {
		return err
	}
	if err := n.Pods.Grow(ranges); err != nil {
		return err
	}
	grown(ranges)
	return nil
}

// followRanges watches for pod CIDRs that are added to the cluster, and passes them to the network components.
func (n *Network) followRanges(ctx context.Context, components *errgroup.Group, shared informer.Factory, peers *podnet.Peers) error {
	follower := newRangeFollower(n.cfg.Cluster.Ranges)
	n.ranges.Store(follower)
	components.Go(func() error {
		return follower.Run(ctx, n.cfg.Log, func(r cidrs.Ranges) error {
			err := n.Pods.AddRanges(r.Added)
			peers.SetRanges(r)
			n.proxy.SetPods(r.Pods())
			n.dns.SetClusterRanges(r.All())
			return errors.Join(err, n.cfg.ClusterFile.Update(func(c *config.Cluster) error {
				c.Ranges.Added = r.Added
				return nil
			}))
		})
	})
	return follower.Watch(shared)
}

// AddedRanges returns the pod CIDRs that were added after the cluster's creation, as far as this node has seen them.
func (n *Network) AddedRanges() []netip.Prefix {
	if follower := n.ranges.Load(); follower != nil {
		return follower.Ranges().Added
	}
	return n.cfg.Cluster.Ranges.Added
}
