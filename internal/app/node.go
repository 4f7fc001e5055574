package app

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"path/filepath"
	"strings"

	"golang.org/x/sync/errgroup"
	v1 "k8s.io/api/core/v1"
	"k8s.io/client-go/tools/record"

	"github.com/proa-project/proa/internal/app/adapter"
	"github.com/proa-project/proa/internal/cluster/host"
	"github.com/proa-project/proa/internal/cluster/quickstart/deploy"
	"github.com/proa-project/proa/internal/cluster/safemode"
	"github.com/proa-project/proa/internal/config/version"
	"github.com/proa-project/proa/internal/controlplane/controllers/clusterdns"
	"github.com/proa-project/proa/internal/controlplane/membership/discovery"
	provisioner "github.com/proa-project/proa/internal/kube/localpath"
	"github.com/proa-project/proa/internal/network/podnet"
	"github.com/proa-project/proa/internal/node"
	"github.com/proa-project/proa/internal/node/admission"
	"github.com/proa-project/proa/internal/node/cgroup"
	nodecri "github.com/proa-project/proa/internal/node/cri"
	"github.com/proa-project/proa/internal/node/csi"
	"github.com/proa-project/proa/internal/node/deviceplugin"
	"github.com/proa-project/proa/internal/node/dra"
	"github.com/proa-project/proa/internal/node/events"
	"github.com/proa-project/proa/internal/node/expansion"
	"github.com/proa-project/proa/internal/node/hostdirs"
	"github.com/proa-project/proa/internal/node/localpath"
	"github.com/proa-project/proa/internal/node/metrics"
	"github.com/proa-project/proa/internal/node/nodeconfig"
	"github.com/proa-project/proa/internal/node/probe"
	"github.com/proa-project/proa/internal/node/reclaim"
	"github.com/proa-project/proa/internal/node/register"
	"github.com/proa-project/proa/internal/node/shutdown"
	"github.com/proa-project/proa/internal/node/static"
	"github.com/proa-project/proa/internal/node/stats"
	"github.com/proa-project/proa/internal/node/volume"
	"github.com/proa-project/proa/internal/runtime/cri"
	"github.com/proa-project/proa/internal/sys/sysctl"
)

// nodeAgent holds the node agent and the components that run alongside it.
type nodeAgent struct {
	*system
	kube      *kubeClients
	runtime   node.Runtime
	images    node.Images
	streams   http.Handler // of the built-in runtime; nil with an external one
	csi       *csi.Manager
	volumes   *volume.Manager
	storage   *localpath.Provisioner
	registrar *register.Registrar
	shutdown  *shutdown.Manager
	agent     *node.Agent
	stats     *stats.Provider
	devices   *deviceplugin.Manager
	claims    *dra.Manager
	metrics   *metrics.Metrics
	admitter  *admission.Admitter
	cgroups   *cgroup.Tree
	paths     hostdirs.Paths
	recorder  record.EventRecorder
}

// startNode starts the node agent and everything that belongs to it. The channel is closed when the
// node is Ready.
func (s *system) startNode(ctx context.Context, clients *kubeClients, components *errgroup.Group) (<-chan struct{}, error) {
	p := &nodeAgent{system: s, kube: clients, recorder: clients.recorder("kubelet", s.cluster.Node), metrics: s.newNodeMetrics()}
	if err := p.startRuntime(ctx, components); err != nil {
		return nil, err
	}
	for _, create := range []func() error{
		func() error { return sysctl.RaiseInotifyLimits(sysctl.Inotify) },
		p.makeHostDirs,
		p.makeRegistrar,
		p.makeShutdown,
		p.makeAgent,
		p.connectImageStore,
		p.makeStorage,
		p.makeStats,
	} {
		if err := create(); err != nil {
			return nil, err
		}
	}
	web, err := p.newHTTPServer()
	if err != nil {
		return nil, err
	}
	p.node.api.set(web)
	resources, err := p.newPodResources()
	if err != nil {
		return nil, err
	}
	podsAPI, err := p.newPodsAPI()
	if err != nil {
		return nil, err
	}
	components.Go(func() error { return web.Serve(ctx, p.node.listener) })
	components.Go(func() error { return p.registrar.Run(ctx) }) // never paused: a node without heartbeats loses its pods
	p.runPausable(ctx, components, safemode.NodeAgent, p.agent.Run, p.storage.Run, p.registerPlugins, p.claims.Run, p.devices.Run, resources.Run, podsAPI.Run)
	p.followKeys(ctx, components)
	if err := p.startPeers(ctx, components); err != nil {
		return nil, err
	}
	components.Go(func() error { return p.shutdown.Watch(ctx) })
	return p.registrar.Ready(), p.startReclaim(ctx, components)
}

// startRuntime starts the built-in container runtime or connects to an external one.
func (p *nodeAgent) startRuntime(ctx context.Context, components *errgroup.Group) error {
	if socket := p.config.CRISocket; socket != "" {
		remote, err := nodecri.Dial(socket)
		if err != nil {
			return err
		}
		context.AfterFunc(ctx, func() { remote.Close() })
		p.runtime, p.images = remote, remote
		return nil
	}
	service, store, err := p.serveRuntime(ctx, components, nil)
	if err != nil {
		return err
	}
	p.runtime, p.images, p.streams = nodecri.InProcess(service), store, service.Streams()
	return p.startPolicies(ctx, service, components)
}

func (p *nodeAgent) makeRegistrar() (err error) {
	c := p.node.settings.Register
	c.Name = p.cluster.Node
	for _, a := range p.cluster.NodeAddrs() {
		c.Addresses = append(c.Addresses, v1.NodeAddress{Type: v1.NodeInternalIP, Address: a.String()})
	}
	c.Port = int32(p.kubeletPort())
	c.Version = version.Kubernetes + "+proa"
	c.Pods = p.podsWithin(p.cluster.PodRanges())
	c.Annotations = map[string]string{clusterdns.Annotation: strings.Join(toStrings(p.network.dns.get().Addrs()), ",")}
	if p.podRange().BuiltInIPAM {
		maps.Copy(c.Annotations, p.podRange().Annotation())
	}
	if hostAddr := p.hostAddrs(context.Background()).Own; hostAddr.IsValid() {
		c.Annotations[podnet.MachineAnnotation] = hostAddr.String()
	}
	if p.role.hasControlPlane() {
		c.Labels = discovery.WithControlPlaneRole(c.Labels)
	}
	c.DataDir = p.layout.Data
	c.Client, c.Runtime, c.Images = p.kube.client, p.runtime, p.images
	c.Events = func(_ *v1.Node, reason, message string) { p.nodeEvent(v1.EventTypeNormal, reason, message) }
	c.Log = p.log
	p.registrar, err = register.New(c)
	p.node.registrar.set(p.registrar)
	return err
}

// nodeEvent records an event about the node.
func (p *nodeAgent) nodeEvent(kind, reason, message string) {
	p.recorder.Event(events.NodeReference(p.cluster.Node, p.registrar.Node()), kind, reason, message)
}

func (p *nodeAgent) makeAgent() (err error) {
	p.csi, err = csi.New(csi.Config{
		Node: p.cluster.Node, Plugins: p.layout.Plugins(), Pods: p.layout.Pods(), Kubelet: p.paths.Kubelet,
		Client: p.kube.client, Events: p.recorder, Log: p.log,
	})
	if err != nil {
		return err
	}
	p.volumes, err = volume.New(volume.Config{
		Root: p.layout.Pods(), Storage: p.layout.Storage(), Client: p.kube.client, Allocatable: p.registrar.Allocatable,
		RecursiveReadOnly: func(string) bool { return true }, CSI: p.csi, Node: p.registrar.Node, Log: p.log,
		Claims: &expansion.Claims{Node: p.cluster.Node, Client: p.kube.client, Events: p.recorder},
	})
	if err != nil {
		return err
	}
	probes, err := probe.New(probe.Config{Executor: p.runtime, Options: probe.Options{Eager: true}, Attempted: p.metrics.ProbeAttempted, Log: p.log})
	if err != nil {
		return err
	}
	if p.cgroups, err = cgroup.Open("/sys/fs/cgroup", p.layout.Cgroup()+"/kubepods"); err != nil {
		return err
	}
	p.cgroups.LimitPIDs(p.node.settings.PodPIDs)
	if p.node.settings.Limits.NoCPUQuota {
		p.cgroups.IgnoreCPULimits()
	}
	p.admitter = &admission.Admitter{ShuttingDown: p.shutdown.Active, Sysctls: p.node.settings.Sysctls, Devices: p.devices}
	addrs := toStrings(p.cluster.NodeAddrs())
	p.agent, err = node.New(node.Config{
		NodeName:       p.cluster.Node,
		Client:         p.kube.client,
		Informers:      p.kube.informers,
		Runtime:        p.runtime,
		Images:         p.images,
		Volumes:        p.volumes,
		Probes:         adapter.Probes{Runner: probes, Metrics: p.metrics},
		Cgroups:        p.cgroups,
		StaticPods:     static.NewSource(p.staticPodConfig()),
		MirrorPods:     &static.MirrorPods{Client: p.kube.client, Node: p.registrar.Node},
		Node:           p.registrar.Node,
		LocalNode:      p.registrar.LocalNode,
		HostIPs:        func() []string { return addrs },
		DataDir:        p.layout.Data,
		SeccompDir:     filepath.Join(p.config.NodeFiles().Data, "seccomp"),
		ResolvConf:     p.node.settings.ResolvConf,
		ClusterDomain:  p.node.settings.ClusterDomain,
		ClusterDNS:     p.clusterDNS(),
		Policy:         p.node.settings.Policy,
		Limits:         p.node.settings.Limits,
		IDsPerPod:      p.node.settings.IDsPerPod,
		ExtraAdmission: p.admitter.Admit,
		DevicePlugins:  p.devices,
		Claims:         p.claims,
		Metrics:        p.metrics,
		Clock:          p.kube.clock,
		Log:            p.log,

		CredentialProviders: p.node.credentialProviders,
		ImagePolicy:         p.node.settings.ImagePolicy,
	})
	p.node.agent.set(p.agent)
	return err
}

// clusterDNS returns the DNS servers for pods: those in the settings, or the cluster's.
func (p *nodeAgent) clusterDNS() []string {
	if len(p.node.settings.ClusterDNS) > 0 {
		return p.node.settings.ClusterDNS
	}
	return toStrings(p.cluster.DNSAddrs()[:1]) // one DNS address suffices: it serves the records of both IP families
}

// staticPodConfig returns the configuration of the static pod sources.
func (p *nodeAgent) staticPodConfig() static.Config {
	c := p.node.settings.Static
	c.NodeName, c.Rules, c.Log = p.cluster.Node, adapter.StaticPodRules(), p.log
	c.Cache = filepath.Join(p.layout.Node(), "manifests.json")
	c.Event = func(reason, message string) { p.nodeEvent(v1.EventTypeWarning, reason, message) }
	if (!p.node.primary || p.enclave != nil) && p.node.settings.Configuration.StaticPodPath == "" {
		c.Path = ""
	}
	return c
}

// makeStorage creates the provisioner of the built-in storage class.
func (p *nodeAgent) makeStorage() (err error) {
	p.storage, err = localpath.New(localpath.Config{
		Node: p.cluster.Node, Root: p.layout.Storage(), Client: p.kube.client, Informers: p.kube.informers,
		Recorder: p.kube.recorder(provisioner.Provisioner, p.cluster.Node), InUse: p.volumes.InUse, Log: p.log,
	})
	return err
}

func (p *nodeAgent) makeStats() (err error) {
	p.stats, err = stats.New(stats.Config{
		NodeName: p.cluster.Node, Runtime: p.runtime, Images: p.images, Pods: p.agent.Pods, VolumePath: p.volumes.Path, VolumePlugin: p.volumes.Plugin, AgentMetrics: p.metrics.Agent,
		DataDir: p.layout.Data, ImagesDir: p.layout.Images(), PodsDir: p.layout.Pods(), LogsDir: p.layout.PodLogs(), Log: p.log,
		ReadCgroup: cri.CgroupReader(),
		Cgroups:    stats.Cgroups{Pods: p.layout.Cgroup() + "/kubepods", Runtime: p.layout.Cgroup() + "/keeper", Misc: p.node.settings.Configuration.SystemCgroups},
	})
	return err
}

// startReclaim starts image garbage collection, log rotation and eviction.
func (p *nodeAgent) startReclaim(ctx context.Context, components *errgroup.Group) error {
	loops, err := reclaim.New(reclaim.Config{
		Settings: p.node.settings, ImagesDir: p.layout.Images(), Cgroups: p.cgroups,
		Agent: p.agent, Runtime: p.runtime, Images: p.images, Registrar: p.registrar, Stats: p.stats, Metrics: p.metrics,
		Pressure: p.admitter.SetPressure, Recorder: p.recorder, Log: p.log,
		Warn: func(reason, message string) { p.nodeEvent(v1.EventTypeWarning, reason, message) },
	})
	if err != nil {
		return err
	}
	p.node.eviction.set(loops.Eviction)
	components.Go(func() error { return loops.Logs.Run(ctx) }) // never paused: running pods keep logging
	p.runPausable(ctx, components, safemode.NodeAgent, loops.Images.Run, loops.Eviction.Run)
	return nil
}

func toStrings[T fmt.Stringer](values []T) (out []string) {
	for _, v := range values {
		out = append(out, v.String())
	}
	return out
}

func (s *system) readSettings() (err error) {
	if s.node.settings, err = nodeconfig.Load(s.config.Node, s.layout, s.log); err != nil {
		return err
	}
	if s.node.credentialProviders, err = nodeconfig.CredentialProviders(s.config.Node, s.config.NodeFiles(), s.log); err != nil {
		return err
	}
	return host.SelectRuntime(&s.config, &s.cluster, s.node.settings.RuntimeSocket)
}

// startNodeComponents starts what runs on every node, and returns when the node is Ready.
func (s *system) startNodeComponents(ctx context.Context, clients *kubeClients, components *errgroup.Group) error {
	components.Go(func() error { return s.network.filter.get().Run(ctx) })
	components.Go(func() error { return s.network.pods.get().Run(ctx, s.log) })
	if err := s.startServices(ctx, clients, components); err != nil {
		return err
	}
	ready, err := s.startNode(ctx, clients, components)
	if err != nil {
		return err
	}
	clients.informers.Start(ctx.Done())
	if s.builtInRuntime() && !s.config.IsLocalNode() {
		components.Go(func() error {
			if err := deploy.ImportImage(ctx, s.containers.images.get()); err != nil && ctx.Err() == nil {
				s.log.Warn("The quickstart image is missing", "err", err)
			}
			return nil
		})
	}
	s.config.Progress(s.waitingFor())
	return s.await(ctx, ready)
}
