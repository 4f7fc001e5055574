package nodenet

import (
	"context"
	"net/http"
	"net/netip"
	"strconv"

	"golang.org/x/sync/errgroup"
	"k8s.io/client-go/tools/cache"

	"github.com/proa-project/proa/internal/cluster/server/safemode"
	"github.com/proa-project/proa/internal/kube/corefile"
	"github.com/proa-project/proa/internal/kube/informer"
	"github.com/proa-project/proa/internal/kube/kubeclient"
	"github.com/proa-project/proa/internal/kube/nodemeta"
	"github.com/proa-project/proa/internal/network/dns"
	"github.com/proa-project/proa/internal/network/policy"
	"github.com/proa-project/proa/internal/network/proxy"
	"github.com/proa-project/proa/internal/network/proxy/localhost"
)

// ServicesConfig configures the service proxy, DNS and NetworkPolicies.
type ServicesConfig struct {
	Domain, ResolvConf string
	ServerPort         string               // API server port; used only if the control plane is on other hosts
	Localhost          *localhost.Forwarder // serves LoadBalancer ports on localhost; may be nil
	ServeStatus        bool                 // whether to serve kube-proxy's status endpoints
	ListenAddrs        []netip.Addr         // of node ports and health checks; nil means all
	// FloatingIP is set on the servers of a cluster that has one. It never counts as an address of the host.
	FloatingIP netip.Addr
	// MetricsElsewhere and Replaced are those of proxy.Config.
	MetricsElsewhere, Replaced bool
	// NodeAddrs resolves the names of nodes for pods. It may be nil.
	NodeAddrs func(name string) []netip.Addr
	// DNSSockets and GuardDNS are Sockets and Guard of dns.Config.
	DNSSockets dns.Sockets
	GuardDNS   func(context.Context)
}

// StartServices starts the service proxy and the DNS server on this node, and creates the NetworkPolicy controller.
func (n *Network) StartServices(ctx context.Context, components *errgroup.Group, clients *kubeclient.Set, c ServicesConfig) (err error) {
	n.floatingIP = c.FloatingIP
	n.proxy, err = proxy.New(proxy.Config{
		ClusterID: n.cfg.Layout.ID, Node: n.cfg.Cluster.Node, Pods: n.cfg.Cluster.Ranges.Pods(), Services: n.cfg.Cluster.Ranges.Services(),
		ReservedPorts: n.cfg.ReservedPorts, APIServers: n.remoteAPIServers(ctx, c.ServerPort), Etcd: n.externalEtcd(ctx),
		HostAnnotation: nodemeta.MachineAddress, Public: n.cfg.Cluster.PublicLoadBalancers(),
		Server: !n.cfg.Agent, Mapped: n.mappedPorts(), ListenAddrs: c.ListenAddrs,
		MetricsElsewhere: c.MetricsElsewhere, Replaced: c.Replaced, Floating: c.FloatingIP, CutOff: n.CutOff,
		Rejects: n.logRules(), Localhost: c.Localhost, Filter: n.Filter, Informers: clients.Informers, Recorder: clients.Recorder("kube-proxy", n.cfg.Cluster.Node), Log: n.cfg.Log,
	})
	if err != nil {
		return err
	}
	if n.hostAddresses, err = n.readHostAddresses(); err != nil {
		return err
	}
	n.proxy.SetHostAddresses(n.hostAddresses)
	view, _ := n.liveness.View() // from before a restart
	n.proxy.SetStandings(view.Lost, false)
	n.cfg.SafeMode.Go(ctx, components, safemode.Proxy, n.proxy.Run)
	if c.ServeStatus && !c.Replaced {
		components.Go(func() error { return n.proxy.ServeStatus(ctx) })
	}
	configMaps, newCustom := n.configMaps(ctx, clients, components)
	n.dns, err = dns.New(dns.Config{
		ConfigMaps: configMaps, NewCustomInformer: newCustom, Recorder: clients.Recorder("cluster-dns", n.cfg.Cluster.Node),
		Settings: dns.Settings{
			Addrs: n.cfg.Cluster.NodeAddrs(), ServiceIPs: n.cfg.Cluster.DNSAddrs(), Domain: c.Domain,
			ClusterRanges: n.cfg.Cluster.Ranges.All(), ForeignPods: !n.cfg.BuiltInIPAM, ResolvConf: c.ResolvConf,
		},
		Sockets: c.DNSSockets, Guard: c.GuardDNS, SnapshotPath: n.cfg.Layout.DNSSnapshot(),
		NodeAddrs: c.NodeAddrs, Observer: n.cfg.Observer, Informers: clients.Informers, Log: n.cfg.Log,
	})
	if err != nil {
		return err
	}
	n.cfg.SafeMode.Go(ctx, components, safemode.DNS, n.dns.Run)
	components.Go(func() error { n.observePackets(ctx); return nil })
	n.KnownPods, n.services = informer.Pods(clients.Informers).Informer(), informer.Services(clients.Informers).Lister()
	return n.makePolicies(ctx, clients, components)
}

// configMaps returns the sources of the ConfigMaps for cluster DNS. An agent may not list other ConfigMaps.
func (n *Network) configMaps(
	ctx context.Context, clients *kubeclient.Set, components *errgroup.Group,
) (main cache.SharedIndexInformer, newCustom func() cache.SharedIndexInformer) {
	if !n.cfg.Agent {
		return informer.ConfigMaps(clients.Informers).Informer(), nil
	}
	main = dns.NewCorefileInformer(clients.Services, corefile.ConfigMap)
	components.Go(func() error { main.RunWithContext(ctx); return nil })
	return main, func() cache.SharedIndexInformer {
		return dns.NewCorefileInformer(clients.Services, corefile.CustomConfigMap)
	}
}

// remoteAPIServers returns the address at which this worker node reaches the control plane. It returns nil on a control
// plane node, or if the address cannot be resolved now.
func (n *Network) remoteAPIServers(ctx context.Context, serverPort string) []netip.AddrPort {
	if !n.cfg.Agent {
		return nil
	}
	port, err := strconv.ParseUint(serverPort, 10, 16)
	server := n.cfg.HostAddrs(ctx).Server
	if err != nil || !server.IsValid() {
		return nil
	}
	return []netip.AddrPort{netip.AddrPortFrom(server, uint16(port))}
}

// externalEtcd returns those addresses of an external etcd that can be resolved now.
func (n *Network) externalEtcd(ctx context.Context) []netip.AddrPort {
	if n.cfg.Cluster.Etcd == nil {
		return nil
	}
	return proxy.ResolveEndpoints(ctx, n.cfg.Cluster.Etcd.Endpoints)
}

func (n *Network) makePolicies(ctx context.Context, clients *kubeclient.Set, components *errgroup.Group) (err error) {
	// NetworkPolicies can select any pod in the cluster, but an agent's shared informer watches only local pods.
	if n.cfg.Agent {
		n.KnownPods = policy.NewPodInformer(clients.Services)
	}
	informers := n.cfg.SafeMode.Informers(ctx, safemode.NetworkPolicy, clients.Informers)
	n.Policies, err = policy.New(policy.Config{
		ClusterID: n.cfg.Layout.ID, Node: n.cfg.Cluster.Node, Informers: informers, Pods: n.KnownPods, Filter: n.Filter, Log: n.cfg.Log,
		SubjectsFile: n.cfg.Layout.PolicySubjects(), API: clients.Services.NetworkingV1(),
		DNS: n.resolvers(), Drops: n.logRules(), Recorder: clients.Recorder("network-policy", n.cfg.Cluster.Node),
	})
	if err == nil && n.cfg.Agent {
		components.Go(func() error { n.KnownPods.RunWithContext(ctx); return nil })
	}
	return err
}

// resolvers returns this node's DNS addresses, with the namespace and labels by which policies select cluster DNS.
func (n *Network) resolvers() (all []policy.Resolver) {
	for _, a := range n.dns.Addrs() {
		r := policy.Resolver{Namespace: corefile.ServiceNamespace, Labels: corefile.ServiceLabels(), Addr: a.Addr().Unmap(), Port: a.Port()}
		for _, service := range n.cfg.Cluster.DNSAddrs() {
			if service.Is4() == r.Addr.Is4() {
				r.Service = service
			}
		}
		all = append(all, r)
	}
	return all
}

// StartPolicies starts enforcing NetworkPolicies, including for the pods that a previous run attached.
func (n *Network) StartPolicies(ctx context.Context, components *errgroup.Group, attached []policy.Attachment) {
	var addrs []netip.Addr
	for _, pod := range attached {
		addrs = append(addrs, pod.Addrs...)
	}
	n.Pods.FilterBridges(addrs...)

	n.Policies.Restore(attached)
	n.cfg.SafeMode.Go(ctx, components, safemode.NetworkPolicy, n.Policies.Run)
}

// ProxyMetrics returns the handler of kube-proxy's metrics port. StartServices must have run.
func (n *Network) ProxyMetrics() http.Handler { return n.proxy.MetricsHandler() }
