package app

import (
	"context"
	"errors"
	"net/netip"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/proa-project/proa/internal/config"
	"github.com/proa-project/proa/internal/controlplane/credentials"
	"github.com/proa-project/proa/internal/network/podnet"
	"github.com/proa-project/proa/internal/network/podrange"
)

// followRanges watches for pod CIDRs that are added to the cluster, and passes them to the network components.
func (s *system) followRanges(ctx context.Context, clients *kubeClients, components *errgroup.Group) error {
	follower := podrange.NewFollower(s.cluster.Ranges)
	s.network.ranges.set(follower)
	components.Go(func() error {
		return follower.Run(ctx, s.log, func(r podnet.Ranges) error {
			err := s.network.pods.get().AddRanges(r.Added)
			s.network.peers.get().SetRanges(r)
			s.network.proxy.get().SetPods(r.Pods())
			s.network.dns.get().SetClusterRanges(r.All())
			return errors.Join(err, s.clusterFile.Update(func(c *config.Cluster) error {
				c.Ranges.Added = r.Added
				return nil
			}))
		})
	})
	return follower.Watch(clients.informers)
}

// addedRanges returns the added pod ranges that this node knows so far.
func (s *system) addedRanges() []netip.Prefix {
	if follower := s.network.ranges.get(); follower != nil {
		return follower.Ranges().Added
	}
	return s.cluster.Ranges.Added
}

// nodeSigner signs the certificates of nodes, whose addresses may be in added ranges.
type nodeSigner struct {
	*credentials.Set
	added func() []netip.Prefix
}

func (n nodeSigner) NodeRanges() []netip.Prefix { return slices.Concat(n.Set.NodeRanges(), n.added()) }

func (s *system) checkRange(r netip.Prefix) error { return podnet.CheckRoutes(s.layout.ID, r) }
