package app

import (
	"context"
	"net"
	"net/netip"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/proa-project/proa/internal/controlplane/membership/join"
	"github.com/proa-project/proa/internal/controlplane/membership/servers"
	"github.com/proa-project/proa/internal/kube/informer"
	"github.com/proa-project/proa/internal/network/podnet"
)

// openServers reads which servers the cluster has, and keeps this one's entry until ctx ends.
func (s *server) openServers(ctx context.Context, components *errgroup.Group) (err error) {
	s.servers, err = servers.Open(ctx, s.etcd.Client(), servers.Server{Node: s.cluster.Node, Address: s.cluster.advertisedAddr()}, s.log)
	if err != nil {
		return err
	}
	components.Go(func() error {
		s.servers.Run(ctx)
		return nil
	})
	return nil
}

// serverAddresses returns the addresses at which pods reach the API, and a channel that is
// closed when they change.
func (s *server) serverAddresses() (addrs []netip.Addr, changed <-chan struct{}) {
	alive, changed := s.servers.Servers()
	for _, a := range alive {
		addrs = append(addrs, a.Address)
	}
	return addrs, changed
}

// serverNames returns the names of the cluster's servers, also of those that are down if etcd
// is built in.
func (s *server) serverNames() (names []string) {
	if s.servers == nil {
		return nil
	}
	if names = s.etcd.Members(); names == nil {
		alive, _ := s.servers.Servers()
		for _, a := range alive {
			names = append(names, a.Node)
		}
	}
	slices.Sort(names)
	return names
}

// addressToOthers returns the address from which this machine reaches the other servers. It
// is invalid if there are none.
func (s *server) addressToOthers(ctx context.Context) netip.Addr {
	if s.servers == nil {
		return netip.Addr{}
	}
	alive, _ := s.servers.Servers()
	for _, other := range alive {
		if other.Node == s.cluster.Node {
			continue
		}
		n, err := informer.Nodes(s.api.Informers()).Lister().Get(other.Node)
		if err != nil || n.Annotations[podnet.MachineAnnotation] == "" {
			continue
		}
		if _, own, err := join.Addresses(ctx, "https://"+net.JoinHostPort(n.Annotations[podnet.MachineAnnotation], "443")); err == nil {
			return own
		}
	}
	return netip.Addr{}
}
