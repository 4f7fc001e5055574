package nodenet

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"path/filepath"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	corelisters "k8s.io/client-go/listers/core/v1"
	"k8s.io/client-go/tools/cache"

	"github.com/proa-project/proa/internal/cluster/server/safemode"
	"github.com/proa-project/proa/internal/config"
	"github.com/proa-project/proa/internal/config/cidrs"
	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/config/nodespec"
	"github.com/proa-project/proa/internal/kube/nodemeta"
	"github.com/proa-project/proa/internal/kube/standing"
	"github.com/proa-project/proa/internal/network/cni"
	"github.com/proa-project/proa/internal/network/cni/chain"
	"github.com/proa-project/proa/internal/network/dns"
	"github.com/proa-project/proa/internal/network/liveness"
	"github.com/proa-project/proa/internal/network/nft"
	"github.com/proa-project/proa/internal/network/packetfilter"
	"github.com/proa-project/proa/internal/network/podnet"
	"github.com/proa-project/proa/internal/network/policy"
	"github.com/proa-project/proa/internal/network/proxy"
)

// Config describes a node's network.
type Config struct {
	Layout layout.Layout
	// Cluster holds the contents of cluster.json at startup. Later changes to the address ranges are written through
	// ClusterFile.
	Cluster       *config.Cluster
	ClusterFile   *config.ClusterFile
	CNI           config.CNI
	BuiltInIPAM   bool     // the built-in network, not a CNI plugin, assigns pod addresses
	Agent         bool     // the control plane is on other hosts
	Enclosed      bool     // the node has its own network namespace, whose addresses other hosts cannot reach
	NodePorts     []uint16 // TCP ports of the API server, the kubelet and metrics, to open in host firewalls
	ReservedPorts []uint16 // host TCP ports that no Service or pod may take over
	// UseHostAddress makes the host's address the InternalIP even while the cluster has no other host.
	UseHostAddress bool
	// Enter is nil unless the node has its own root filesystem.
	Enter cni.Enter
	// Bind, if set, is the only address of the host at which the tunnel, node ports and health checks are reached.
	Bind netip.Addr
	// RoutedLinks are the links from which other hosts may reach pods and Services at their own addresses.
	RoutedLinks []string
	// Mappings are the node's port mappings.
	Mappings []nodespec.Port
	// ExternalRuntime is set if the container runtime, and not proa, selects the CNI configuration.
	ExternalRuntime bool
	// HostAddrs returns the current addresses of this host and of the control plane.
	HostAddrs func(context.Context) podnet.HostAddrs
	SafeMode  *safemode.Guard
	Observer  Observer // optional
	Log       *slog.Logger
}

// Network holds a node's network components. Only AddedRanges and UsableAddresses may be called concurrently
// with the startup methods.
type Network struct {
	Filter   *packetfilter.Filter
	Pods     *podnet.Network
	Plugins  *cni.Network
	Chain    *chain.Plugin
	Policies *policy.Controller // StartServices sets it
	// KnownPods watches the pods of all nodes. StartServices sets it.
	KnownPods cache.SharedIndexInformer

	cfg    Config
	proxy  *proxy.Proxy
	dns    *dns.Server
	tunnel *podnet.Tunnel
	nodes  corelisters.NodeLister // set with tunnel
	ranges atomic.Pointer[rangeFollower]

	liveness *liveness.Monitor
	// firstReport is the one from before a restart, with which the node registers.
	firstReport string

	hostAddresses []netip.Addr // at startup
	floatingIP    netip.Addr   // StartServices sets it
	links         podnet.Links // as the pod network has them
	tunnelOnly    atomic.Bool  // the latest result of needsTunnel

	packets    *packetfilter.PacketLog // nil without an Observer, or with packetsErr
	packetsErr error
	services   corelisters.ServiceLister
}

// Open sets up the packet filter and the pod network. It does not need the API server.
func Open(c Config) (n *Network, err error) {
	if err := podnet.CheckRanges(c.Layout.ID, c.Cluster.Ranges); err != nil {
		return nil, err
	}
	n = &Network{cfg: c}
	n.Filter, err = packetfilter.New(packetfilter.Config{
		ClusterID: c.Layout.ID, LeaveFirewalls: c.Cluster.Network.LeaveFirewalls, CopyBans: true, Log: c.Log,
		IPv6: len(nft.IPv6.Only(c.Cluster.Ranges.All())) > 0, NodeAddrs: c.Cluster.NodeAddrs(),
	})
	if err != nil {
		return nil, err
	}
	// Firewalls must accept the marks before running pods get them. After a failure, Start retries and reports it.
	_ = n.Filter.Sync()
	if n.links, err = n.readLinks(nil); err != nil {
		return nil, err
	}
	n.Pods, err = podnet.New(podnet.Config{
		ClusterID: c.Layout.ID, Subnets: subnets(*c.Cluster), StateDir: c.Layout.Network(), Filter: n.Filter,
		Bind: c.Bind, Links: n.links, Published: n.publishedPorts(),
		NodePorts: c.NodePorts, ReservedPorts: c.ReservedPorts, MTU: c.Cluster.Network.PodMTU, ForeignPods: !c.BuiltInIPAM,
	})
	if err != nil {
		return nil, err
	}
	n.liveness = liveness.New(liveness.Config{
		Node: c.Cluster.Node, Addr: c.Cluster.NodeAddr(), File: filepath.Join(c.Layout.Run, "liveness.json"), Log: c.Log,
	})
	view, _ := n.liveness.View()
	n.firstReport = view.Report.String()
	n.Chain = &chain.Plugin{StateDir: c.Layout.CNI(), Log: c.Log}
	n.Plugins, err = cni.New(cni.Config{
		ConfDir: c.CNI.ConfDir, PluginDirs: c.CNI.PluginDirs, StateDir: c.Layout.CNI(), PodCIDRs: c.Cluster.PodRanges(), Log: c.Log,
		Chain: n.Chain, Enter: c.Enter, Linked: func(id string) bool { _, err := n.Pods.Link(id); return err == nil },
	})
	if err != nil {
		return nil, err
	}
	if c.Observer != nil {
		n.packets, n.packetsErr = n.Filter.OpenLog(c.Cluster.Ranges.All())
	}
	return n, nil
}

// Start maintains the packet filter and the pod network until ctx is cancelled.
func (n *Network) Start(ctx context.Context, components *errgroup.Group) {
	components.Go(func() error { return n.Filter.Run(ctx) })
	components.Go(func() error { return n.Pods.Run(ctx, n.cfg.Log) })
	components.Go(func() error { n.liveness.Run(ctx); return nil })
}

// Annotations returns the Node annotations that publish the node's DNS addresses, pod CIDR size and host address.
// StartServices must have run.
func (n *Network) Annotations(podRange PodRange) map[string]string {
	annotations := map[string]string{nodemeta.Resolvers: nodemeta.JoinAddresses(n.dns.Addrs())}
	annotations[nodemeta.HostAddresses] = nodemeta.JoinAddresses(n.hostAddresses)
	annotations[nodemeta.InternalIP] = nodemeta.InternalIPPodCIDR
	if n.cfg.Cluster.Network.AutoInternalIP {
		annotations[nodemeta.InternalIP] = nodemeta.InternalIPAuto
	}
	annotations[nodemeta.PodEncryption] = nodemeta.EncryptionAuto
	if n.cfg.Cluster.Network.RequireEncryption {
		annotations[nodemeta.PodEncryption] = nodemeta.EncryptionRequired
	}
	if n.firstReport != "" {
		annotations[standing.ReportAnnotation] = n.firstReport
	}
	if !n.cfg.Agent {
		annotations[nodemeta.LoadBalancers] = nodemeta.Scope(n.cfg.Cluster.PublicLoadBalancers())
	}
	if n.cfg.BuiltInIPAM {
		maps.Copy(annotations, podRange.Annotation())
	}
	if own := n.cfg.HostAddrs(context.Background()).Own; own.IsValid() {
		annotations[nodemeta.MachineAddress] = own.String()
	}
	return annotations
}

// Problem returns an error that describes why pod networking is broken on this host and how to fix it, or nil.
func (n *Network) Problem() error {
	err := cmp.Or(n.Filter.Problem(), n.Pods.Problem())
	if err == nil && n.tunnel != nil {
		err = cmp.Or(n.tunnel.Problem(), n.tunnelProblem())
	}
	return err
}

// pluginTimeout bounds the status check of the CNI plugins.
const pluginTimeout = 5 * time.Second

// PluginProblem returns an error if CNI plugins are configured but not ready.
func (n *Network) PluginProblem(ctx context.Context) error {
	if n.cfg.CNI.ConfDir == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, pluginTimeout)
	defer cancel()
	if err := n.Plugins.Status(ctx); err != nil {
		return fmt.Errorf("pods have no network: %w", err)
	}
	return nil
}

// subnets returns the node's ranges for each IP family.
func subnets(c config.Cluster) (all []podnet.Subnet) {
	pods := c.PodRanges()
	for i, r := range c.Ranges.Clusters() {
		s := podnet.Subnet{
			Pods: pods[i], Cluster: r, Service: cidrs.InFamily(c.Ranges.Services(), r.Addr()), Added: nft.FamilyOf(r.Addr()).Only(c.Ranges.Added),
		}
		// If no known cluster CIDR contains the node's pod CIDR, add the pod CIDR itself. This happens on a newly
		// joined node, which has not yet learned the ranges from `proa pod-cidr add`.
		if !cidrs.Containing(c.Ranges.Pods(), s.Pods).IsValid() {
			s.Added = append(s.Added, s.Pods)
		}
		all = append(all, s)
	}
	return all
}
