package app

import (
	"context"
	"errors"
	"path/filepath"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	registration "k8s.io/kubelet/pkg/apis/pluginregistration/v1"

	"github.com/proa-project/proa/internal/cluster/host"
	"github.com/proa-project/proa/internal/kube/pods"
	"github.com/proa-project/proa/internal/node/deviceplugin"
	"github.com/proa-project/proa/internal/node/dra"
	"github.com/proa-project/proa/internal/node/hostdirs"
	"github.com/proa-project/proa/internal/node/plugins"
	"github.com/proa-project/proa/internal/node/podlife"
	"github.com/proa-project/proa/internal/node/podresources"
	"github.com/proa-project/proa/internal/node/podsapi"
)

// makeHostDirs provides the kubelet's well-known directories if this is the host's primary cluster, and creates the
// device plugin and DRA managers, whose sockets are in those directories.
func (p *nodeAgent) makeHostDirs() (err error) {
	dirs := host.Dirs(p.layout)
	provide := dirs.Share
	if p.node.primary {
		provide = dirs.Provide
	}
	switch err := provide(); {
	case errors.Is(err, hostdirs.ErrTaken):
		p.log.Info("Log collectors, CSI drivers and device plugins with upstream manifests will use directories that belong to other software", "reason", err)
	case err != nil:
		p.log.Warn("Log collectors, CSI drivers and device plugins may not work", "err", err)
	}
	p.devices, err = deviceplugin.New(deviceplugin.Config{
		Dir: p.socketDir(dirs.DevicePlugins), State: filepath.Join(p.layout.Node(), "devices.json"), Log: p.log,
		Active:  func(pod types.UID) bool { return p.agent.Active(pod) },
		Changed: func(capacity, allocatable v1.ResourceList) { p.registrar.SetExtendedResources(capacity, allocatable) },
	})
	if err != nil {
		return err
	}
	p.claims, err = dra.New(dra.Config{
		Node: p.cluster.Node, State: filepath.Join(p.layout.Node(), "claims.json"), Client: p.kube.client, Log: p.log,
		Retry: func(pod types.UID) { p.agent.RetryNow(pod) }, HealthChanged: func(pod types.UID) { p.agent.DevicesChanged(pod) },
	})
	return err
}

// registerPlugins registers CSI and DRA drivers until ctx is cancelled.
func (p *nodeAgent) registerPlugins(ctx context.Context) error {
	if err := p.csi.EnsureCSINode(ctx); err != nil {
		return err
	}
	registry := &plugins.Registry{
		Dir: p.layout.PluginsRegistry(), Log: p.log,
		Handlers: map[string]plugins.Handler{registration.CSIPlugin: p.csi, registration.DRAPlugin: p.claims},
	}
	return registry.Run(ctx)
}

// newPodResources returns the server of the pod resources API.
func (p *nodeAgent) newPodResources() (*podresources.Server, error) {
	return podresources.New(podresources.Config{
		Socket: filepath.Join(p.socketDir(host.Dirs(p.layout).PodResources), "kubelet.sock"),
		Pods:   p.agent.Pods, Devices: p.devices, Claims: p.claims, Log: p.log,
	})
}

// newPodsAPI returns the server of the pods API.
func (p *nodeAgent) newPodsAPI() (*podsapi.Server, error) {
	return podsapi.New(podsapi.Config{
		Socket: filepath.Join(p.socketDir(host.Dirs(p.layout).PodsAPI), "pods-api.sock"),
		Pods:   p.agent, Metrics: p.metrics, Log: p.log,
	})
}

// socketDir returns the path in /var/lib/kubelet at which the directory is mounted, which is short
// enough for a socket, or the directory itself if it isn't mounted.
func (p *nodeAgent) socketDir(dir string) string {
	if kubelet := p.kubeletDir(); kubelet != "" {
		return filepath.Join(kubelet, filepath.Base(dir))
	}
	return dir
}

// kubeletDir returns /var/lib/kubelet if it belongs to this cluster, else "".
func (p *nodeAgent) kubeletDir() string {
	if p.node.primary && host.Dirs(p.layout).Provided() {
		return hostdirs.Kubelet
	}
	return ""
}

// admitWithDevices admits a pod if the node accepts it and has the devices that it requests.
func (p *nodeAgent) admitWithDevices(pod *v1.Pod) *podlife.Admission {
	if rejection := p.admit(pod); rejection != nil {
		return rejection
	}
	if err := p.devices.Admit(context.Background(), pods.WithoutClaimed(pod)); err != nil {
		return &podlife.Admission{Reason: deviceplugin.Reason, Message: err.Error()}
	}
	return nil
}
