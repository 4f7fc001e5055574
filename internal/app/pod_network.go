package app

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"path/filepath"
	"strings"

	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/proa-project/proa/internal/cli"
	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/network/cni"
	"github.com/proa-project/proa/internal/network/podnet"
	"github.com/proa-project/proa/internal/network/policy"
	"github.com/proa-project/proa/internal/node/static"
	"github.com/proa-project/proa/internal/runtime/cri"
)

// pluginDirs are the usual folders of CNI plugins; the second is Debian's.
var pluginDirs = []string{"/opt/cni/bin", "/usr/lib/cni"}

// pluginSettings returns the CNI plugins to use: those that flags name, or those used at the last
// start. They are remembered because pods of the built-in network would not reach the others.
func pluginSettings(flags, before cli.CNIConfig, runtime string) (cli.CNIConfig, error) {
	c := cli.CNIConfig{ConfDir: cmp.Or(flags.ConfDir, before.ConfDir), PluginDirs: before.PluginDirs}
	if len(flags.PluginDirs) > 0 {
		c.PluginDirs = flags.PluginDirs
	}
	switch {
	case c.ConfDir == builtIn || c.ConfDir == "" && len(flags.PluginDirs) == 0:
		return cli.CNIConfig{}, nil
	case c.ConfDir == "":
		return c, fmt.Errorf("--cni-bin-dir needs --cni-conf-dir, the folder that says which plugins to use")
	case runtime != "" && flags.ConfDir == "":
		return cli.CNIConfig{}, nil
	case runtime != "":
		return c, fmt.Errorf("--cni-conf-dir: the container runtime at %s runs CNI plugins itself, by its own settings", runtime)
	}
	if len(c.PluginDirs) == 0 {
		c.PluginDirs = pluginDirs
	}
	for _, dir := range append([]string{c.ConfDir}, c.PluginDirs...) {
		if !filepath.IsAbs(dir) {
			return c, fmt.Errorf("--cni-conf-dir, --cni-bin-dir: want absolute paths, not %q", dir)
		}
	}
	return c, nil
}

// checkNoPods returns an error if pods are attached and their network is to be replaced: the new one would
// assign their addresses a second time.
func checkNoPods(l layout.Layout, before, now cli.CNIConfig) error {
	if (before.ConfDir == "") == (now.ConfDir == "") {
		return nil
	}
	attached := cni.Attached(l.CNI())
	if before.ConfDir == "" {
		sandboxes, err := filepath.Glob(filepath.Join(l.Network(), "*.json"))
		if err != nil {
			return err
		}
		attached = len(sandboxes)
	}
	if attached == 0 {
		return nil
	}
	return fmt.Errorf("--cni-conf-dir: %d pods on this node still use the previous network: end them with `proa down`, then start the cluster again with the new one", attached)
}

// podNetwork attaches the container runtime's pods: to the built-in network, or by CNI plugins.
type podNetwork struct {
	builtIn   *podnet.Network
	plugins   *cni.Network
	byPlugins bool
	policies  *policy.Controller // nil where the runtime runs alone
}

var _ cri.Network = podNetwork{}

func (s *server) podNetwork() podNetwork {
	return podNetwork{s.network, s.plugins, s.config.CNI.ConfDir != "", s.policies}
}

func (n podNetwork) Attach(ctx context.Context, r cri.AttachRequest) ([]netip.Addr, error) {
	attach := n.attachBuiltIn
	if n.byPlugins {
		attach = n.attachByPlugins
	}
	addrs, err := attach(ctx, r)
	if err == nil && n.policies != nil {
		err = n.policies.Attach(ctx, policy.Attachment{
			Sandbox: r.SandboxID, ID: r.UID, Namespace: r.Namespace, Name: r.Name, Labels: r.Labels, Static: isStatic(r.Annotations), Addrs: addrs,
		})
	}
	if err != nil {
		return nil, err
	}
	return addrs, nil
}

func isStatic(annotations map[string]string) bool {
	source := annotations[static.AnnotationSource]
	return source != "" && source != "api"
}

func (n podNetwork) attachBuiltIn(ctx context.Context, r cri.AttachRequest) ([]netip.Addr, error) {
	ports := make([]podnet.HostPort, 0, len(r.PortMappings))
	for _, m := range r.PortMappings {
		p, err := hostPort(m)
		if err != nil {
			return nil, err
		}
		ports = append(ports, p)
	}
	return n.builtIn.Attach(ctx, r.SandboxID, r.NetNS, ports)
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

func (n podNetwork) attachByPlugins(ctx context.Context, r cri.AttachRequest) ([]netip.Addr, error) {
	pod := cni.Pod{SandboxID: r.SandboxID, NetNS: r.NetNS, Namespace: r.Namespace, Name: r.Name, UID: r.UID, Annotations: r.Annotations}
	for _, m := range r.PortMappings {
		pod.Ports = append(pod.Ports, cni.Port{HostPort: m.HostPort, ContainerPort: m.ContainerPort, Protocol: protocol(m), HostIP: m.HostIp})
	}
	return n.plugins.Attach(ctx, pod)
}

// Detach asks both networks, because the settings may have changed since the pod was attached.
func (n podNetwork) Detach(ctx context.Context, sandboxID string) error {
	if n.policies != nil {
		if err := n.policies.Detach(sandboxID); err != nil {
			return err
		}
	}
	if err := n.plugins.Detach(ctx, sandboxID); err != nil {
		return err
	}
	return n.builtIn.Detach(ctx, sandboxID)
}

func (n podNetwork) Status(ctx context.Context) error {
	if n.byPlugins {
		if err := n.plugins.Status(ctx); err != nil {
			return err
		}
	}
	return n.builtIn.Status(ctx)
}
