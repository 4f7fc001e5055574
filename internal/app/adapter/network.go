package adapter

import (
	"context"
	"fmt"
	"net/netip"
	"strings"

	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/proa-project/proa/internal/diagnose/observer"
	"github.com/proa-project/proa/internal/kube/observation"
	"github.com/proa-project/proa/internal/network/cni"
	"github.com/proa-project/proa/internal/network/cni/chain"
	"github.com/proa-project/proa/internal/network/podnet"
	"github.com/proa-project/proa/internal/network/policy"
	"github.com/proa-project/proa/internal/node/static"
	"github.com/proa-project/proa/internal/runtime/cri"
)

// PodNetwork sets up pod networking for the container runtime, using either the built-in network or CNI plugins.
type PodNetwork struct {
	BuiltIn   *podnet.Network
	Plugins   *cni.Network
	ByPlugins bool
	Chain     *chain.Plugin      // if nil, chained plugins are not run
	Policies  *policy.Controller // nil if the runtime runs without a node
	Observer  *observer.Observer
}

var (
	_ cri.Network   = PodNetwork{}
	_ chain.Network = PodNetwork{}
)

func (n PodNetwork) Attach(ctx context.Context, r cri.AttachRequest) ([]netip.Addr, error) {
	addrs, err := n.attach(ctx, r)
	if err == nil && n.Policies != nil {
		err = n.Policies.Attach(ctx, policy.Attachment{
			Sandbox: r.SandboxID, ID: r.UID, Namespace: r.Namespace, Name: r.Name, Labels: r.Labels, Static: isStatic(r.Annotations), Addrs: addrs,
			InAPI: r.Annotations[static.AnnotationSource] == "api",
		})
	}
	if err != nil {
		return nil, err
	}
	n.Observer.Attach(r.SandboxID, observation.Pod{Namespace: r.Namespace, Name: r.Name, UID: r.UID}, addrs)
	return addrs, nil
}

func isStatic(annotations map[string]string) bool {
	source := annotations[static.AnnotationSource]
	return source != "" && source != "api"
}

func (n PodNetwork) attach(ctx context.Context, r cri.AttachRequest) ([]netip.Addr, error) {
	ports := make([]podnet.HostPort, 0, len(r.PortMappings))
	for _, m := range r.PortMappings {
		p, err := hostPort(m)
		if err != nil {
			return nil, err
		}
		ports = append(ports, p)
	}
	if err := n.BuiltIn.CheckHostPorts(ports); err != nil {
		return nil, err
	}
	if n.ByPlugins {
		addrs, err := n.Plugins.Attach(ctx, cniPod(r))
		n.BuiltIn.FilterBridges(addrs...)
		return addrs, err
	}

	limits, err := cni.BandwidthOf(r.Annotations)
	if err != nil {
		return nil, err
	}
	addrs, err := n.attachChained(ctx, r, ports)
	if err != nil {
		return nil, err
	}
	// This follows the chained plugins, because the plugin "bandwidth" fails on a link that has a limit.
	return addrs, n.BuiltIn.Limit(r.SandboxID, limits.IngressRate, limits.EgressRate)
}

// attachChained attaches a pod to the built-in network, through CNI only if other plugins are chained to it.
func (n PodNetwork) attachChained(ctx context.Context, r cri.AttachRequest, ports []podnet.HostPort) ([]netip.Addr, error) {
	if n.Chain == nil {
		return n.BuiltIn.Attach(ctx, r.SandboxID, r.NetNS, ports)
	}
	list, err := n.Chain.Selected()
	if err != nil {
		return nil, err
	}
	if list == nil {
		return n.BuiltIn.Attach(ctx, r.SandboxID, r.NetNS, ports)
	}

	// The plugin's arguments are ignored: its paths are the node's, and a delegating plugin may drop the ports.
	defer n.Chain.Expect(r.SandboxID, func(ctx context.Context, _, _ string) error {
		_, err := n.BuiltIn.Attach(ctx, r.SandboxID, r.NetNS, ports)
		return err
	})()
	return n.Plugins.AttachChained(ctx, list, cniPod(r))
}

func hostPort(m *runtimeapi.PortMapping) (podnet.HostPort, error) {
	p := podnet.HostPort{Protocol: protocol(m), HostPort: uint16(m.HostPort), ContainerPort: uint16(m.ContainerPort)}
	if m.HostIp == "" {
		return p, nil
	}
	var err error
	if p.HostIP, err = netip.ParseAddr(m.HostIp); err != nil {
		return p, fmt.Errorf("host port %d: host IP %q: %w", m.HostPort, m.HostIp, err)
	}
	return p, nil
}

func protocol(m *runtimeapi.PortMapping) string { return strings.ToLower(m.Protocol.String()) }

func cniPod(r cri.AttachRequest) cni.Pod {
	pod := cni.Pod{
		SandboxID: r.SandboxID, NetNS: r.NetNS, Namespace: r.Namespace, Name: r.Name, UID: r.UID,
		Annotations: r.Annotations, Cgroup: r.Cgroup,
	}
	if r.DNS != nil {
		pod.DNS = &cni.DNS{Servers: r.DNS.Servers, Searches: r.DNS.Searches, Options: r.DNS.Options}
	}
	for _, m := range r.PortMappings {
		pod.Ports = append(pod.Ports, cni.Port{HostPort: m.HostPort, ContainerPort: m.ContainerPort, Protocol: protocol(m), HostIP: m.HostIp})
	}
	return pod
}

// Detach detaches the pod from both the CNI plugins and the built-in network, because the choice between them may have
// changed since it was attached.
func (n PodNetwork) Detach(ctx context.Context, sandboxID string) error {
	if err := n.forget(sandboxID); err != nil {
		return err
	}
	if err := n.Plugins.Detach(ctx, sandboxID); err != nil {
		return err
	}
	return n.BuiltIn.Detach(ctx, sandboxID)
}

// forget must precede the release of a sandbox's addresses.
func (n PodNetwork) forget(sandboxID string) error {
	n.Observer.Detach(sandboxID)
	if n.Policies == nil {
		return nil
	}
	return n.Policies.Detach(sandboxID)
}

// Release is the built-in network's part of a CNI DEL.
func (n PodNetwork) Release(ctx context.Context, sandboxID string) error {
	if err := n.forget(sandboxID); err != nil {
		return err
	}
	return n.BuiltIn.Unplug(ctx, sandboxID)
}

func (n PodNetwork) Link(sandboxID string) (chain.Link, error) {
	link, err := n.BuiltIn.Link(sandboxID)
	return chain.Link(link), err
}

func (n PodNetwork) Status(ctx context.Context) error {
	if n.ByPlugins {
		if err := n.Plugins.Status(ctx); err != nil {
			return err
		}
	}
	return n.BuiltIn.Status(ctx)
}

// Sandboxes is the part of a container runtime that reports sandboxes.
type Sandboxes interface {
	ListPodSandbox(context.Context, *runtimeapi.ListPodSandboxRequest) (*runtimeapi.ListPodSandboxResponse, error)
	PodSandboxStatus(context.Context, *runtimeapi.PodSandboxStatusRequest) (*runtimeapi.PodSandboxStatusResponse, error)
}

// AttachedPods returns the pods that a previous run attached to the pod network.
func AttachedPods(ctx context.Context, runtime Sandboxes) (all []policy.Attachment, err error) {
	list, err := runtime.ListPodSandbox(ctx, &runtimeapi.ListPodSandboxRequest{})
	if err != nil {
		return nil, err
	}
	for _, sandbox := range list.Items {
		r, err := runtime.PodSandboxStatus(ctx, &runtimeapi.PodSandboxStatusRequest{PodSandboxId: sandbox.Id})
		if err != nil {
			return nil, err
		}
		if addrs := addrsOf(r.Status.GetNetwork()); len(addrs) > 0 { // hostNetwork pods have no addresses
			m := sandbox.Metadata
			all = append(all, policy.Attachment{
				Sandbox: sandbox.Id, ID: m.Uid, Namespace: m.Namespace, Name: m.Name, Labels: sandbox.Labels, Addrs: addrs,
			})
		}
	}
	return all, nil
}

func addrsOf(n *runtimeapi.PodSandboxNetworkStatus) (addrs []netip.Addr) {
	texts := []string{n.GetIp()}
	for _, more := range n.GetAdditionalIps() {
		texts = append(texts, more.Ip)
	}
	for _, text := range texts {
		if a, err := netip.ParseAddr(text); err == nil {
			addrs = append(addrs, a)
		}
	}
	return addrs
}

// Recover lets the CNI plugins clean up after the previous run.
func (n PodNetwork) Recover(ctx context.Context) { n.Plugins.Recover(ctx) }
