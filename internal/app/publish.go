package app

import (
	"context"
	"errors"
	"net/netip"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/proa-project/proa/internal/cluster/operation/localnode"
	"github.com/proa-project/proa/internal/config/cidrs"
	"github.com/proa-project/proa/internal/config/nodespec"
	"github.com/proa-project/proa/internal/config/plan"
	"github.com/proa-project/proa/internal/network/publish"
)

// exposeToHost lets the host reach the nodes and pods of a cluster in namespaces. If another cluster has their addresses,
// they lead to neither (ADR 38).
func (s *system) exposeToHost() error {
	pods := cidrs.InFamily(s.cluster.Ranges.Clusters(), netip.IPv4Unspecified())
	if s.enclave == nil || s.config.Plan.Placement != plan.Namespaces || !pods.IsValid() {
		return nil
	}

	if err := s.enclave.Expose(pods); err != nil {
		s.log.Warn("The host reaches this cluster only by its first node's InternalIP and port mappings", "err", err)
	}
	own := cidrs.InFamily(s.cluster.PodRanges(), pods.Addr()).Addr().Next()
	return errors.Join(s.enclave.Hide(s.cluster.Ranges.Pods(), own), s.enclave.Block(s.cluster.FormerRanges))
}

// isUnrouted reports whether this is the server of a cluster in namespaces whose pod range the host does not route.
func (s *system) isUnrouted() bool {
	return s.enclave != nil && s.config.Plan.Placement == plan.Namespaces && s.role.hasControlPlane() && !s.enclave.Exposed.IsValid()
}

// externalIP returns the address of a copy's or an unrouted cluster's namespaces. It is invalid for other clusters.
func (s *system) externalIP() netip.Addr {
	if s.isUnrouted() || s.enclave != nil && s.cluster.Template != "" {
		return s.enclave.Addr()
	}
	return netip.Addr{}
}

// reachableIPs replaces a node's IPv4 InternalIP with one that the host reaches, if necessary.
func (s *system) reachableIPs(internal []netip.Addr) []netip.Addr {
	if i := slices.IndexFunc(internal, netip.Addr.Is4); i >= 0 && s.isUnrouted() {
		internal[i] = s.enclave.Addr()
	}
	return internal
}

// usableIPs returns the addresses that a hostNetwork pod may keep.
func (s *system) usableIPs() []netip.Addr {
	return append(s.network.get().UsableAddresses(), s.reachableIPs(s.cluster.NodeAddrs())...)
}

// publishPorts admits connections from the host to this node.
func (s *system) publishPorts(ctx context.Context, components *errgroup.Group) error {
	ports, err := nodespec.ParsePorts(s.config.Node.Ports)
	if err == nil && s.enclave != nil && s.enclave.Exposed.IsValid() {
		err = s.network.get().Filter.Apply(s.enclave.InboundRules())
	}
	if err != nil {
		return err
	}
	return publish.Start(ctx, publish.Config{
		Ports: ports, Node: s.cluster.NodeAddrs(), HostSocket: s.hostSocket(), Held: s.hooks.Sockets.Group(publishedSockets), Go: components.Go,
	})
}

// published returns the host's side of the port mappings of all nodes on this host.
func (s *system) published() (all []string) {
	local, _ := localnode.Describe(s.layout) // `proa node list` reports a corrupt file
	for _, n := range append(local.List, nodespec.Node{Ports: s.config.Node.Ports}) {
		ports, _ := nodespec.ParsePorts(n.Ports) // a node with an invalid one does not start
		for _, p := range ports {
			all = append(all, p.Host.String()+map[bool]string{false: "/tcp", true: "/udp"}[p.UDP])
		}
	}
	return all
}
