package app

import (
	"context"

	"golang.org/x/sync/errgroup"

	"github.com/proa-project/proa/internal/network/dns"
	"github.com/proa-project/proa/internal/network/proxy"
)

// startServices makes the addresses and names of services work on this node, and prepares the
// policies for its pods.
func (s *server) startServices(ctx context.Context, clients *kubeClients, components *errgroup.Group) error {
	services, err := proxy.New(proxy.Config{
		ClusterID: s.layout.ID, Node: s.cluster.Node, Pods: s.cluster.Ranges.Clusters(), Services: s.cluster.Ranges.Services(),
		Filter: s.filter, Informers: clients.informers, Recorder: clients.recorder("kube-proxy", s.cluster.Node), Log: s.log,
	})
	if err != nil {
		return err
	}
	components.Go(func() error { return services.Run(ctx) })
	if s.primary {
		components.Go(func() error { return services.ServeStatus(ctx) })
	}
	s.dns, err = dns.New(dns.Config{
		Addrs: s.cluster.nodeAddrs(), ServiceIPs: s.cluster.dnsAddrs(), Domain: s.settings.ClusterDomain, ClusterRanges: s.cluster.Ranges.All(),
		ResolvConf: s.settings.ResolvConf, Informers: clients.informers, Log: s.log,
	})
	if err != nil {
		return err
	}
	components.Go(func() error { return s.dns.Run(ctx) })
	return s.makePolicies(ctx, clients, components)
}
