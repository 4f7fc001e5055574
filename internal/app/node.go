package app

import (
	"cmp"
	"context"
	"net"
	"net/http"
	"net/netip"
	"path/filepath"

	"golang.org/x/sync/errgroup"

	"github.com/proa-project/proa/internal/app/adapter"
	"github.com/proa-project/proa/internal/cluster/server/safemode"
	"github.com/proa-project/proa/internal/cluster/state/control"
	"github.com/proa-project/proa/internal/cluster/state/datadir"
	"github.com/proa-project/proa/internal/cluster/state/host"
	"github.com/proa-project/proa/internal/config"
	"github.com/proa-project/proa/internal/controlplane/credentials"
	"github.com/proa-project/proa/internal/controlplane/membership"
	"github.com/proa-project/proa/internal/kube/informer"
	"github.com/proa-project/proa/internal/kube/kubeclient"
	"github.com/proa-project/proa/internal/kube/nodemeta"
	"github.com/proa-project/proa/internal/network/nodenet"
	"github.com/proa-project/proa/internal/network/proxy"
	"github.com/proa-project/proa/internal/node/kubelet"
	"github.com/proa-project/proa/internal/node/machine"
	"github.com/proa-project/proa/internal/node/nodeconfig"
	"github.com/proa-project/proa/internal/runtime/cri"
	"github.com/proa-project/proa/internal/userdata/mover/transfer"
)

func (s *system) readSettings() (err error) {
	if s.node.settings, err = nodeconfig.Load(s.config.NodeSettings(), s.layout, s.log); err != nil {
		return err
	}
	if s.node.credentialProviders, err = nodeconfig.CredentialProviders(s.config.Node, s.config.NodeFiles(), s.log); err != nil {
		return err
	}
	err = host.SelectRuntime(s.layout, &s.cluster, cmp.Or(s.config.CRISocket, s.node.settings.RuntimeSocket), s.config.CNI)
	if err != nil {
		return err
	}
	s.node.criSocket, s.node.cni = s.cluster.Runtime, s.cluster.CNI
	server := config.PeekCluster(s.config.NodeFiles())
	s.node.settings.ClusterDNS = host.CurrentServiceIPs(server, s.node.settings.ClusterDNS)
	s.node.settings.Mounts = s.node.settings.Mounts.Over(server.TemplateMounts[s.cluster.Node])

	isDefault := datadir.NameOf(s.layout.Data) == datadir.DefaultName
	paths, err := host.OpenPaths(s.config, s.cluster, isDefault, func() bool { return machine.HasAddedFiles(s.layout) })
	s.node.settings.PrivateHostPaths = paths.Private(s.config.Node.PrivateHostPaths)
	s.node.guest = paths == host.OwnPaths && s.node.settings.PrivateHostPaths
	return err
}

// startNode starts the components that run on every node, and returns when the node is Ready.
func (s *system) startNode(ctx context.Context, identity nodeIdentity, clients *kubeclient.Set, components *errgroup.Group) error {
	s.network.get().Start(ctx, components)
	if err := s.publishPorts(ctx, components); err != nil {
		return err
	}
	if err := s.startServices(ctx, clients, components); err != nil {
		return err
	}
	s.serveMetrics(ctx, components)
	if err := s.startObservers(ctx, clients, components); err != nil {
		return err
	}
	if err := s.startKubelet(ctx, identity, clients, components); err != nil {
		return err
	}
	if err := s.serveSystemPods(ctx, components); err != nil {
		return err
	}
	clients.Informers.Start(ctx.Done())
	if s.builtInRuntime() && !s.config.IsLocalNode() {
		components.Go(func() error {
			if err := adapter.ImportQuickstart(ctx, s.runtime.Images); err != nil && ctx.Err() == nil {
				s.log.Warn("The quickstart image is missing", "err", err)
			}
			return nil
		})
	}
	s.hooks.Progress(s.waitingFor())
	return s.await(ctx, s.node.kubelet.get().Registrar.Ready())
}

// listenKubelet determines whether this node may use the standard kubelet port and directories, and opens the node's
// HTTPS port.
func (s *system) listenKubelet() (err error) {
	s.node.primary = s.isPrimary()
	s.provideKubeletPaths()
	addrs := s.config.ListenAddrs(s.cluster)
	held := s.hooks.Sockets.Group(nodeSockets)
	defer held.Prune()
	s.node.listener, err = host.ListenKubelet(s.layout, &s.cluster, held, addrs, int(s.node.settings.Port), s.node.primary, s.log)
	return err
}

func (s *system) kubeletPort() int { return s.node.listener.Addr().(*net.TCPAddr).Port }

// inProcessNode returns the HTTP API of this host's node for the API server in the same process, or nil for other nodes.
func (s *system) inProcessNode(name string) http.Handler {
	if k := s.node.kubelet.get(); k != nil && name == s.cluster.Node {
		return k.API.Trusted()
	}
	return nil
}

// nodeIdentity provides a node's credentials. An agent obtains them by joining; a server issues its own.
type nodeIdentity interface {
	kubelet.Certificates
	credentials.RotationSource
	NetworkID() uint32
}

// startKubelet starts the container runtime and the kubelet, and connects the node to its peers.
func (s *system) startKubelet(ctx context.Context, identity nodeIdentity, clients *kubeclient.Set, components *errgroup.Group) error {
	runtime, err := s.startNodeRuntime(ctx, components)
	if err != nil {
		return err
	}
	runtime.Containers = s.withDrills(runtime.Containers)
	systemPods, err := s.provideSystemPods(&runtime)
	if err != nil {
		return err
	}
	labels := s.node.settings.Register.Labels
	if s.role.hasControlPlane() {
		labels = membership.WithControlPlaneRole(labels)
	}
	internalIPs := s.reachableIPs(s.network.get().InternalIPs(ctx, clients.Informers, nil))
	s.certifyHost(internalIPs)
	k, err := kubelet.New(kubelet.Config{
		Layout: s.layout, Cluster: s.cluster, Settings: s.node.settings, Kube: clients, Runtime: runtime, Certificates: identity, Log: s.log,
		Paths: s.node.paths, StandardCgroup: s.ownsKubeletPaths() && s.enclave == nil, VolumesDir: s.config.Node.VolumesDir,
		RancherLocalPath: s.config.Node.RancherLocalPath, VolumePauseLimit: s.config.Node.VolumePauseLimit,
		SeccompDir: filepath.Join(s.config.NodeFiles().Data, "seccomp"), CredentialProviders: s.node.credentialProviders,
		Labels: labels, Annotations: s.network.get().Annotations(s.podRange()), PodCapacity: s.podRange().Capacity(s.cluster.PodRanges()),
		InternalIPs: internalIPs, ExternalIP: s.externalIP(), UsableIPs: s.usableIPs, ExtraHosts: s.extraHosts,
		StaticPodRules: adapter.StaticPodRules(), DefaultStaticPods: s.ownsManifests(), BuiltInStaticPods: systemPods,
		Listener: s.node.listener, AddRoutes: s.addRemoteCommands, Collectors: proxy.Metrics(), Flags: s.flagz(),
		WithPermit: map[string]http.Handler{control.DeliveryPath: control.HandleDeliveries(s.transfers.Deliver)},
		ReadCgroup: cri.CgroupReader(), Observe: s.observers.record, KeptFiles: s.keptFiles,
		Withdraw: s.withdraw, CancelWithdrawal: s.cancelWithdrawal,
		GoPausable: func(loops ...func(context.Context) error) {
			s.safeMode.Go(ctx, components, safemode.NodeAgent, loops...)
		},
	})
	if err != nil {
		return err
	}
	s.node.withdrawal.set(s.newWithdrawal(clients, k.Registrar.Annotate))
	s.node.kubelet.set(k)
	if problem := s.kubeletPathsProblem(); problem != "" {
		k.Registrar.Annotate(nodemeta.KubeletPathsProblem, problem)
	}
	if err := s.connectImageStore(k.Agent, clients); err != nil {
		return err
	}
	k.Start(ctx, components)
	settleTransfers := s.transfers.Start(transfer.Config{
		Name: s.cluster.Node, Layout: s.layout, VolumesDir: s.config.Node.VolumesDir, Client: clients.Services, InUse: k.Volumes.InUse,
		Reserve: s.backups().Reserve, Neighbor: s.neighborStorage, Deliver: control.DeliverWith(identity.Pool), Log: s.log,
	})
	components.Go(func() error { settleTransfers(ctx); return nil })
	if s.machine != nil {
		components.Go(func() error { s.machine.Run(ctx); return nil })
	}
	keys := credentials.RotationNode{
		Name: s.cluster.Node, Client: clients.Client, Source: identity, RenewTokens: k.Volumes.RenewTokens, Log: s.log,
	}
	components.Go(func() error { keys.Run(ctx); return nil })
	s.node.nodes = informer.Nodes(clients.Informers).Lister()
	err = s.network.get().StartPeers(ctx, components, nodenet.PeersConfig{
		Informers: clients.Informers, NetworkID: identity.NetworkID(), Announce: k.Registrar.Annotate, Pods: k.Agent.Pods,
		Grown: func(ranges []netip.Prefix) { k.SetPodRanges(ranges, s.podRange().Capacity(ranges)) },
	})
	if err != nil {
		return err
	}
	err = s.network.get().FollowInternalIPs(ctx, components, clients.Informers, internalIPs, func(addrs []netip.Addr) {
		k.SetInternalIPs(addrs)
		s.certifyHost(addrs)
	})
	if err != nil {
		return err
	}
	return k.StartMaintenance(ctx, components)
}
