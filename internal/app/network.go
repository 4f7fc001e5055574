package app

import (
	"context"
	"crypto/sha256"
	"encoding/binary"

	"golang.org/x/sync/errgroup"

	"github.com/proa-project/proa/internal/kube/informer"
	"github.com/proa-project/proa/internal/network/cni"
	"github.com/proa-project/proa/internal/network/packetfilter"
	"github.com/proa-project/proa/internal/network/podnet"
)

// openNetwork sets up the node's side of the network, with its packet filter.
func (s *server) openNetwork() (err error) {
	check := s.cluster.Ranges.Check
	if s.config.CNI.ConfDir != "" || s.config.CRISocket != "" {
		check = s.cluster.Ranges.CheckWithCNI
	}
	if err := check(s.layout.ID); err != nil {
		return err
	}
	filter, err := packetfilter.New(packetfilter.Config{ClusterID: s.layout.ID, Log: s.log})
	if err != nil {
		return err
	}
	s.mu.Lock()
	s.filter = filter
	s.mu.Unlock()
	var ports []uint16
	if s.kubelet != nil {
		ports = append(ports, uint16(s.kubeletPort()))
	}
	if s.cluster.Server == "" {
		ports = append(ports, uint16(s.cluster.APIPort))
	}
	s.network, err = podnet.New(podnet.Config{
		ClusterID: s.layout.ID,
		Subnets:   s.cluster.subnets(),
		StateDir:  s.layout.Network(),
		Filter:    s.filter,
		NodePorts: ports,
	})
	if err != nil {
		return err
	}
	s.plugins, err = cni.New(cni.Config{
		ConfDir: s.config.CNI.ConfDir, PluginDirs: s.config.CNI.PluginDirs, StateDir: s.layout.CNI(), PodCIDRs: s.cluster.podRanges(), Log: s.log,
	})
	return err
}

func (c cluster) subnets() (all []podnet.Subnet) {
	pods := c.podRanges()
	for i, r := range c.Ranges.Clusters() {
		all = append(all, podnet.Subnet{Pods: pods[i], Cluster: r, Service: podnet.InFamily(c.Ranges.Services(), r.Addr())})
	}
	return all
}

// startPeers keeps the pods of all other nodes reachable.
func (p *nodeAgent) startPeers(ctx context.Context, components *errgroup.Group) error {
	// All nodes of a cluster know its authority, and no other cluster has it.
	id := sha256.Sum256(p.authority().Raw)
	nodes := informer.Nodes(p.kube.informers)
	p.mu.Lock()
	p.nodes = nodes.Lister()
	p.mu.Unlock()
	peers, err := podnet.NewPeers(podnet.PeersConfig{
		Node: p.cluster.Node, PodCIDRs: p.cluster.podRanges(), Nodes: nodes,
		Tunnel: podnet.NewTunnel(p.layout.ID, binary.BigEndian.Uint32(id[:]), p.cluster.podRanges(), p.filter),
		Grow:   p.growPodRanges,
		Remote: p.member != nil, Addrs: p.machineAddrs,
		Announce: p.registrar.Annotate,
		Log:      p.log,
	})
	if err != nil {
		return err
	}
	components.Go(func() error { return peers.Run(ctx) })
	return nil
}

// machineAddrs returns the current addresses of this machine and the control plane's. The
// control plane's own machine is reached at the address that joined nodes know, unless the
// user names another.
func (s *server) machineAddrs(ctx context.Context) (m podnet.MachineAddrs) {
	if s.member != nil {
		var err error
		if m.Server, m.Own, err = s.member.Addresses(ctx); err != nil {
			s.log.Warn("The server's address is not known", "err", err)
		}
	}
	if s.api != nil {
		m.Own = s.addressToOthers(ctx)
	}
	if s.config.NodeIP.IsValid() {
		m.Own = s.config.NodeIP
	}
	return m
}
