package app

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"maps"
	"net/http"
	"path/filepath"
	"strings"
	"sync/atomic"

	"golang.org/x/sync/errgroup"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/client-go/tools/record"

	"github.com/proa-project/proa/internal/config/version"
	"github.com/proa-project/proa/internal/controlplane/apiserver/core"
	"github.com/proa-project/proa/internal/controlplane/controllers/clusterdns"
	"github.com/proa-project/proa/internal/controlplane/pki"
	provisioner "github.com/proa-project/proa/internal/kube/localpath"
	"github.com/proa-project/proa/internal/network/podnet"
	"github.com/proa-project/proa/internal/node"
	"github.com/proa-project/proa/internal/node/cgroup"
	nodecri "github.com/proa-project/proa/internal/node/cri"
	"github.com/proa-project/proa/internal/node/csi"
	"github.com/proa-project/proa/internal/node/deviceplugin"
	"github.com/proa-project/proa/internal/node/dra"
	"github.com/proa-project/proa/internal/node/events"
	"github.com/proa-project/proa/internal/node/expansion"
	"github.com/proa-project/proa/internal/node/httpapi"
	"github.com/proa-project/proa/internal/node/localpath"
	"github.com/proa-project/proa/internal/node/loop"
	"github.com/proa-project/proa/internal/node/metrics"
	"github.com/proa-project/proa/internal/node/podlife"
	"github.com/proa-project/proa/internal/node/probe"
	"github.com/proa-project/proa/internal/node/register"
	"github.com/proa-project/proa/internal/node/static"
	"github.com/proa-project/proa/internal/node/stats"
	"github.com/proa-project/proa/internal/node/volume"
	"github.com/proa-project/proa/internal/sys/sysctl"
)

// nodeAgent has the parts of the node agent and of what runs beside it.
type nodeAgent struct {
	*server
	kube      *kubeClients
	runtime   node.Runtime
	images    node.Images
	streams   http.Handler // of the built-in runtime; nil with an external one
	csi       *csi.Manager
	volumes   *volume.Manager
	storage   *localpath.Provisioner
	registrar *register.Registrar
	agent     *node.Agent
	stats     *stats.Provider
	devices   *deviceplugin.Manager
	claims    *dra.Manager
	metrics   *metrics.Metrics
	pressure  atomic.Pointer[map[v1.NodeConditionType]bool] // nil: not known yet
	recorder  record.EventRecorder
}

// startNode starts the node agent and everything that belongs to it. The channel is closed when the
// node is Ready.
func (s *server) startNode(ctx context.Context, clients *kubeClients, components *errgroup.Group) (<-chan struct{}, error) {
	p := &nodeAgent{server: s, kube: clients, recorder: clients.recorder("kubelet", s.cluster.Node), metrics: s.newNodeMetrics()}
	if err := p.startRuntime(ctx, components); err != nil {
		return nil, err
	}
	for _, make := range []func() error{
		func() error { return sysctl.RaiseInotifyLimits(sysctl.Inotify) },
		p.makeHostDirs,
		p.makeRegistrar,
		p.makeShutdown,
		p.makeAgent,
		p.makeStorage,
		p.makeStats,
	} {
		if err := make(); err != nil {
			return nil, err
		}
	}
	web, err := p.newHTTPServer()
	if err != nil {
		return nil, err
	}
	p.nodeAPI.Store(web)
	resources, err := p.newPodResources()
	if err != nil {
		return nil, err
	}
	podsAPI, err := p.newPodsAPI()
	if err != nil {
		return nil, err
	}
	components.Go(func() error { return web.Serve(ctx, p.kubelet) })
	components.Go(func() error { return p.registrar.Run(ctx) })
	components.Go(func() error { return p.agent.Run(ctx) })
	components.Go(func() error { return p.storage.Run(ctx) })
	components.Go(func() error { return p.registerPlugins(ctx) })
	components.Go(func() error { return p.claims.Run(ctx) })
	components.Go(func() error { return p.devices.Run(ctx) })
	components.Go(func() error { return resources.Run(ctx) })
	components.Go(func() error { return podsAPI.Run(ctx) })
	if err := p.startPeers(ctx, components); err != nil {
		return nil, err
	}
	p.watchShutdown(ctx, components)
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
	c := p.settings.Register
	c.Name = p.cluster.Node
	for _, a := range p.cluster.nodeAddrs() {
		c.Addresses = append(c.Addresses, v1.NodeAddress{Type: v1.NodeInternalIP, Address: a.String()})
	}
	c.Port = int32(p.kubeletPort())
	c.Version = version.Kubernetes + "+proa"
	c.Pods = p.podsWithin(p.cluster.podRanges())
	c.Annotations = map[string]string{clusterdns.Annotation: strings.Join(toStrings(p.server.dns.Addrs()), ",")}
	if p.ownsPodAddresses() {
		maps.Copy(c.Annotations, p.podsAnnotation())
	}
	if machine := p.machineAddrs(context.Background()).Own; machine.IsValid() {
		c.Annotations[podnet.MachineAnnotation] = machine.String()
	}
	if p.api != nil {
		c.Labels = withControlPlaneRole(c.Labels)
	}
	c.DataDir = p.layout.Data
	c.Client, c.Runtime, c.Images = p.kube.client, p.runtime, p.images
	c.Events = func(_ *v1.Node, reason, message string) { p.nodeEvent(v1.EventTypeNormal, reason, message) }
	c.Log = p.log
	p.registrar, err = register.New(c)
	p.reporter.Store(p.registrar)
	return err
}

// controlPlaneRole is the label by which kubeadm marks the nodes of servers; kubectl shows it under ROLES.
const controlPlaneRole = "node-role.kubernetes.io/control-plane"

// withControlPlaneRole returns labels with the role of a server's node. A value that the user has set stays.
func withControlPlaneRole(labels map[string]string) map[string]string {
	out := map[string]string{controlPlaneRole: ""}
	maps.Copy(out, labels)
	return out
}

// nodeEvent records an event about the node.
func (p *nodeAgent) nodeEvent(kind, reason, message string) {
	p.recorder.Event(events.NodeReference(p.cluster.Node, p.registrar.Node()), kind, reason, message)
}

func (p *nodeAgent) makeAgent() (err error) {
	p.csi, err = csi.New(csi.Config{
		Node: p.cluster.Node, Plugins: p.layout.Plugins(), Pods: p.layout.Pods(), Kubelet: p.kubeletDir(),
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
	probes, err := probe.New(probe.Config{Executor: p.runtime, Options: probe.Options{Eager: true}, Attempted: p.probeAttempted, Log: p.log})
	if err != nil {
		return err
	}
	cgroups, err := cgroup.Open("/sys/fs/cgroup", p.layout.Cgroup()+"/kubepods")
	if err != nil {
		return err
	}
	cgroups.LimitPIDs(p.settings.PodPIDs)
	if p.settings.Limits.NoCPUQuota {
		cgroups.IgnoreCPULimits()
	}
	addrs := toStrings(p.cluster.nodeAddrs())
	p.agent, err = node.New(node.Config{
		NodeName:       p.cluster.Node,
		Client:         p.kube.client,
		CreateEvent:    p.kube.createEvent,
		UpdateStatus:   p.kube.updateStatus,
		Informers:      p.kube.informers,
		Runtime:        p.runtime,
		Images:         p.images,
		Volumes:        p.volumes,
		Probes:         probeAdapter{probes, p.metrics},
		Cgroups:        cgroups,
		StaticPods:     static.NewSource(p.staticPodConfig()),
		MirrorPods:     &static.MirrorPods{Client: p.kube.client, Node: p.registrar.Node},
		Node:           p.registrar.Node,
		LocalNode:      p.registrar.LocalNode,
		HostIPs:        func() []string { return addrs },
		DataDir:        p.layout.Data,
		ResolvConf:     p.settings.ResolvConf,
		ClusterDomain:  p.settings.ClusterDomain,
		ClusterDNS:     p.clusterDNS(),
		Policy:         p.settings.Policy,
		Limits:         p.settings.Limits,
		IDsPerPod:      p.settings.IDsPerPod,
		ExtraAdmission: p.admitWithDevices,
		DevicePlugins:  p.devices,
		Claims:         p.claims,
		Metrics:        p.metrics,
		Clock:          p.kube.clock,
		Log:            p.log,

		CredentialProviders: p.credentialProviders,
		ShareImages:         p.settings.ShareImages,
	})
	p.mu.Lock()
	defer p.mu.Unlock()
	p.server.agent = p.agent
	return err
}

// clusterDNS returns the DNS servers for pods: those in the settings, or the cluster's.
func (p *nodeAgent) clusterDNS() []string {
	if len(p.settings.ClusterDNS) > 0 {
		return p.settings.ClusterDNS
	}
	return toStrings(p.cluster.dnsAddrs()[:1]) // it knows the addresses of both IP families
}

// staticPodConfig says where static pods come from.
func (p *nodeAgent) staticPodConfig() static.Config {
	c := p.settings.Static
	c.NodeName, c.Rules, c.Log = p.cluster.Node, staticPodRules(), p.log
	c.Cache = filepath.Join(p.layout.Node(), "manifests.json")
	c.Event = func(reason, message string) { p.nodeEvent(v1.EventTypeWarning, reason, message) }
	if !p.primary && p.settings.Configuration.StaticPodPath == "" {
		c.Path = ""
	}
	return c
}

// makeStorage creates the provisioner of the built-in storage class.
func (p *nodeAgent) makeStorage() (err error) {
	p.storage, err = localpath.New(localpath.Config{
		Node: p.cluster.Node, Root: p.layout.Storage(), Client: p.kube.services, Informers: p.kube.informers,
		Recorder: p.kube.recorder(provisioner.Provisioner, p.cluster.Node), InUse: p.volumes.InUse, Log: p.log,
	})
	return err
}

func (p *nodeAgent) makeStats() (err error) {
	p.stats, err = stats.New(stats.Config{
		NodeName: p.cluster.Node, Runtime: p.runtime, Images: p.images, Pods: p.agent.Pods, VolumePath: p.volumes.Path, VolumePlugin: p.volumes.Plugin, AgentMetrics: p.metrics.Agent,
		DataDir: p.layout.Data, ImagesDir: p.layout.Images(), PodsDir: p.layout.Pods(), LogsDir: p.layout.PodLogs(), Log: p.log,
	})
	return err
}

func (p *nodeAgent) newHTTPServer() (*httpapi.Server, error) {
	logs := ""
	if p.settings.LogFiles {
		logs = p.layout.Logs()
	}
	return httpapi.New(httpapi.Config{
		NodeName:     p.cluster.Node,
		ServingCert:  p.servingCert,
		ClientCA:     pki.Pool(p.authority()),
		Authenticate: httpapi.TokenReviews(p.kube.client),
		Authorize:    httpapi.SubjectAccessReviews(p.kube.client),
		Pods:         p.agent,
		Runtime:      p.runtime,
		Streams:      p.streams,
		Stats:        p.stats.Summary,
		Metrics:      p.metricsPages(),
		Configz:      p.settings.Configuration,
		Flags:        p.config.Flags,
		AddRoutes:    p.addRemoteCommands,
		PodLogs:      p.layout.PodLogs(),
		NodeLogs:     logs,
		LogQueries:   p.settings.LogQueries,
		Log:          p.log,
	})
}

// inProcessNode returns the HTTP API of this machine's node for the API server beside it.
func (s *server) inProcessNode(name string) http.Handler {
	if api := s.nodeAPI.Load(); api != nil && name == s.cluster.Node {
		return api.Trusted()
	}
	return nil
}

// servingCert returns the certificate of the node's HTTPS server.
func (s *server) servingCert() (*tls.Certificate, error) {
	if s.member != nil {
		return s.member.ServingCert()
	}
	return s.credentials.nodeServing(), nil
}

// authority returns the cluster's certificate authority.
func (s *server) authority() *x509.Certificate {
	if s.member != nil {
		return s.member.CA()
	}
	return s.credentials.authority.Certificate()
}

// probeAdapter adapts the probe runner to the interface of the node agent.
type probeAdapter struct {
	*probe.Runner
	metrics *metrics.Metrics
}

func (p probeAdapter) Run(ctx context.Context, sink func(podlife.ProbeResult)) error {
	return p.Runner.Run(ctx, func(r probe.Result) {
		sink(podlife.ProbeResult{
			UID: r.UID, Container: r.Container, ContainerID: r.ContainerID, Kind: podlife.ProbeKind(r.Kind),
			Verdict: podlife.Verdict(r.Verdict), Attempt: podlife.Verdict(r.Attempt),
			Warning: r.Warning, Output: r.Output, Run: r.Run, Threshold: r.Threshold, At: r.At,
		})
	})
}

func (p probeAdapter) Sync(pod *v1.Pod, containers []loop.ProbedContainer) {
	if len(containers) == 0 {
		p.metrics.PodGone(string(pod.UID), pod.Namespace, pod.Name)
	}
	probed := make([]probe.Container, len(containers))
	for i, c := range containers {
		probed[i] = probe.Container(c)
	}
	p.Runner.Sync(pod, probed)
}

// staticPodRules returns the API server's defaults and validation for pods, which apply to static
// pods too.
func staticPodRules() static.Rules {
	pods := core.Pods()
	return static.Rules{
		Default:  func(pod *v1.Pod) { pods.Default(pod) },
		Validate: func(pod *v1.Pod) field.ErrorList { return pods.Check(context.Background(), pod) },
	}
}

func toStrings[T fmt.Stringer](values []T) (out []string) {
	for _, v := range values {
		out = append(out, v.String())
	}
	return out
}
