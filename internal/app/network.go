package app

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/proa-project/proa/internal/app/adapter"
	"github.com/proa-project/proa/internal/cluster/isolation/container"
	"github.com/proa-project/proa/internal/cluster/operation/localnode"
	"github.com/proa-project/proa/internal/config"
	"github.com/proa-project/proa/internal/config/nodespec"
	"github.com/proa-project/proa/internal/config/plan"
	"github.com/proa-project/proa/internal/config/settings"
	"github.com/proa-project/proa/internal/controlplane/membership"
	"github.com/proa-project/proa/internal/kube/kubeclient"
	"github.com/proa-project/proa/internal/network/nodenet"
	"github.com/proa-project/proa/internal/network/podnet"
	"github.com/proa-project/proa/internal/network/proxy/localhost"
	"github.com/proa-project/proa/internal/runtime/registry"
	"github.com/proa-project/proa/internal/sys/advice"
	"github.com/proa-project/proa/internal/sys/hostnet"
)

// openNetwork sets up the node's side of the network, with its packet filter.
func (s *system) openNetwork() error {
	ports := s.metricsPorts()
	if s.role.hasNode() {
		ports = append(ports, uint16(s.kubeletPort()))
	}
	if s.cluster.Server == "" {
		ports = append(ports, uint16(s.cluster.APIPort))
	}
	mappings, _ := nodespec.ParsePorts(s.config.Node.Ports) // publishPorts reports an error
	return s.network.fill(nodenet.Open(nodenet.Config{
		Layout: s.layout, Cluster: &s.cluster, ClusterFile: &s.clusterFile, CNI: s.node.cni, BuiltInIPAM: s.builtInIPAM(), Agent: s.role == RoleAgent,
		Enclosed: s.hostSocket() != nil, UseHostAddress: s.config.NodeIP.IsValid() || os.Getenv(container.Env) != "",
		Enter: s.enterMachine(), Mappings: mappings, ExternalRuntime: s.node.criSocket != "",
		Bind: s.config.Bound(), RoutedLinks: s.config.RoutedInterfaces,
		NodePorts: ports, ReservedPorts: s.reservedPorts(), HostAddrs: s.hostAddrs, SafeMode: s.safeMode, Observer: s.observers.network, Log: s.log,
	}))
}

func (s *system) startServices(ctx context.Context, clients *kubeclient.Set, components *errgroup.Group) error {
	if s.role.hasControlPlane() && s.config.LocalhostPorts {
		s.localhost.set(localhost.New(s.hostSocket(), s.hooks.Sockets.Group(localhostSockets)))
	}
	if err := s.shareNodeName(); err != nil {
		return err
	}
	c := nodenet.ServicesConfig{
		Domain: s.node.settings.ClusterDomain, ResolvConf: s.node.settings.ResolvConf,
		Localhost: s.localhost.get(), ServeStatus: s.node.primary,
		ListenAddrs: s.config.ListenAddrs(s.cluster), NodeAddrs: s.hostName().lookup(s.node.lookupNode),
		DNSSockets: s.dnsSockets(), GuardDNS: s.guardDNS,
		MetricsElsewhere: s.metricsAddresses()[settings.ProxyMetrics].IsValid(), Replaced: s.config.Node.NoServiceProxy,
		FloatingIP: s.floatingIP(),
	}
	if s.role == RoleAgent {
		c.ServerPort = s.node.member.get().ServerPort()
	}
	return s.network.get().StartServices(ctx, components, clients, c)
}

// reservedPorts returns this host's TCP ports that no Service or pod may take over. The etcd port is reserved in
// advance, although etcd only listens on it once a second server joins.
func (s *system) reservedPorts() (ports []uint16) {
	if s.role.hasNode() {
		ports = append(ports, uint16(s.kubeletPort()))
	}
	if s.role.hasControlPlane() {
		ports = append(ports, uint16(s.cluster.APIPort))
		if s.addsStandardPort() {
			ports = append(ports, config.DefaultAPIPort)
		}
		if s.config.Registry.Enabled {
			ports = append(ports, registry.PodPort)
		}
		if s.cluster.Etcd == nil {
			ports = append(ports, uint16(cmp.Or(s.cluster.EtcdPort, membership.DefaultEtcdPort)))
		}
	}
	return ports
}

// hostAddrs returns the current addresses of this host and of the control plane. A server uses the address at which
// the other etcd members reach it, which may be a NAT's. The --node-ip flag overrides the host's address.
func (s *system) hostAddrs(ctx context.Context) (m podnet.HostAddrs) {
	if s.role == RoleAgent {
		var err error
		if m.Server, m.Own, err = s.node.member.get().Addresses(ctx); err != nil {
			s.log.Warn("The server's address is not known", "err", err)
		}
	}
	if s.role.hasControlPlane() {
		m.Own = membership.LocalAddress(ctx, s.cluster.Node, s.controlPlane.servers.get(), s.controlPlane.api.get().Informers())
	}
	if m.Own.IsValid() && !s.config.Bound().IsLoopback() {
		m.Own = cmp.Or(s.config.Bound(), m.Own)
	}
	if s.role.hasControlPlane() && s.cluster.Etcd == nil {
		m.Own = membership.HostAddress(s.controlPlane.etcd.get(), m.Own)
	}
	// Even a single server publishes its own address then, so that agents do not depend on the floating one.
	if loop := s.controlPlane.floating.get(); loop != nil && !m.Own.IsValid() {
		m.Own = loop.Status().Own
	}
	m.Own = cmp.Or(s.config.NodeIP, m.Own)
	return m
}

// certifyHost adds those InternalIPs that are the host's to an agent's serving certificate. A server's has all the
// addresses that its host had at startup.
func (s *system) certifyHost(internal []netip.Addr) {
	if s.role == RoleAgent {
		inCluster := func(a netip.Addr) bool { return slices.Contains(s.cluster.NodeAddrs(), a) }
		s.node.member.get().CertifyHost(slices.DeleteFunc(slices.Clone(internal), inCluster))
	}
}

// nodeIPProblem returns an error if the host has lost its --node-ip.
func (s *system) nodeIPProblem() error {
	self, _ := s.node.nodes.Get(s.cluster.Node) // nil if the Node has been deleted
	if self == nil {
		return nil
	}
	return nodenet.CheckNodeIP(s.config.NodeIP, self)
}

// checkBindAddress returns an error if --bind-address cannot work on this host.
func (s *system) checkBindAddress() error {
	joined := s.cluster.Server != "" || s.cluster.Joined != "" || s.cluster.EtcdPort != 0
	switch bound := s.config.Bound(); {
	case !bound.IsValid():
		return nil
	case !hostnet.IsLocal(bound):
		return advice.Errorf("--bind-address %s is not an address of this host: set another, or run %s",
			bound, advice.Run("up --reset=bind-address"))
	case bound.IsLoopback() && joined:
		return fmt.Errorf("--bind-address %s: the cluster's other hosts cannot reach a loopback address", bound)
	case s.config.NodeIP != bound && hostnet.IsLocal(s.config.NodeIP):
		return advice.Errorf("nothing would listen at --node-ip %s with --bind-address %s: set the same address, or run %s",
			s.config.NodeIP, bound, advice.Run("up --reset=node-ip"))
	case localnode.Exist(s.layout):
		return errors.New(plan.BoundLocalNodes)
	}
	return nil
}

// runtimeNetwork returns the network to which the built-in runtime attaches pods.
func (s *system) runtimeNetwork() adapter.PodNetwork {
	n := s.network.get()
	return adapter.PodNetwork{
		BuiltIn: n.Pods, Plugins: n.Plugins, ByPlugins: s.node.cni.ConfDir != "", Chain: n.Chain, Policies: n.Policies,
		Observer: s.observers.records,
	}
}

func (s *system) podRange() nodenet.PodRange {
	cluster := s.cluster
	cluster.Ranges.Added = s.addedRanges()
	return nodenet.PodRange{Cluster: cluster, MaxPods: s.node.settings.Register.Pods.Max, BuiltInIPAM: s.builtInIPAM()}
}

// builtInIPAM reports whether the built-in network assigns the pods' addresses.
func (s *system) builtInIPAM() bool { return s.builtInRuntime() && s.node.cni.ConfDir == "" }

// addedRanges returns the pod CIDRs that were added to the cluster after its creation.
func (s *system) addedRanges() []netip.Prefix {
	if n := s.network.get(); n != nil {
		return n.AddedRanges()
	}
	return s.cluster.Ranges.Added
}

func (s *system) checkRange(r netip.Prefix) error { return podnet.CheckRoutes(s.layout.ID, r) }
