package app

import (
	"context"

	"golang.org/x/sync/errgroup"

	"github.com/proa-project/proa/internal/cluster/safemode"
	"github.com/proa-project/proa/internal/network/dns"
	"github.com/proa-project/proa/internal/network/podnet"
	"github.com/proa-project/proa/internal/network/proxy"
)

// startServices starts the service proxy and the DNS server on this node, and creates the NetworkPolicy controller.
func (s *system) startServices(ctx context.Context, clients *kubeClients, components *errgroup.Group) error {
	services, err := proxy.New(proxy.Config{
		ClusterID: s.layout.ID, Node: s.cluster.Node, Pods: s.cluster.Ranges.Pods(), Services: s.cluster.Ranges.Services(),
		ReservedPorts: s.reservedPorts(), APIServers: s.remoteAPIServers(ctx), Etcd: s.externalEtcd(ctx), HostAnnotation: podnet.MachineAnnotation,
		Localhost: s.openLocalhost(), Filter: s.network.filter.get(), Informers: clients.informers, Recorder: clients.recorder("kube-proxy", s.cluster.Node), Log: s.log,
	})
	if err != nil {
		return err
	}
	s.network.proxy.set(services)
	s.runPausable(ctx, components, safemode.Proxy, services.Run)
	if s.node.primary {
		components.Go(func() error { return services.ServeStatus(ctx) })
	}
	err = s.network.dns.fill(dns.New(dns.Config{
		Addrs: s.cluster.NodeAddrs(), ServiceIPs: s.cluster.DNSAddrs(), Domain: s.node.settings.ClusterDomain, ClusterRanges: s.cluster.Ranges.All(),
		ForeignPods: !s.podRange().BuiltInIPAM, ResolvConf: s.node.settings.ResolvConf, Informers: clients.informers, Log: s.log,
	}))
	if err != nil {
		return err
	}
	s.runPausable(ctx, components, safemode.DNS, s.network.dns.get().Run)
	return s.makePolicies(ctx, clients, components)
}
