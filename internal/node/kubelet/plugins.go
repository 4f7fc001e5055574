package kubelet

import (
	"context"
	"path/filepath"
	"sync"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	registration "k8s.io/kubelet/pkg/apis/pluginregistration/v1"

	"github.com/proa-project/proa/internal/node/devices"
	"github.com/proa-project/proa/internal/node/plugins"
)

// makeDevices creates the device plugin and DRA managers.
func (k *Kubelet) makeDevices() (err error) {
	k.devices, err = devices.New(devices.PluginConfig{
		Dir: k.cfg.Paths.DevicePlugins, State: filepath.Join(k.cfg.Layout.Node(), "devices.json"), Log: k.cfg.Log,
		Active:        func(pod types.UID) bool { return k.Agent.Active(pod) },
		HealthChanged: func(pod types.UID) { k.Agent.DevicesChanged(pod) },
		Changed:       func(capacity, allocatable v1.ResourceList) { k.Registrar.SetExtendedResources(capacity, allocatable) },
	})
	if err != nil {
		return err
	}
	k.claims, err = devices.NewDRAManager(devices.DRAConfig{
		Node: k.cfg.Cluster.Node, State: filepath.Join(k.cfg.Layout.Node(), "claims.json"), Client: k.cfg.Kube.Client, Log: k.cfg.Log,
		Retry: func(pod types.UID) { k.Agent.RetryNow(pod) }, HealthChanged: func(pod types.UID) { k.Agent.DevicesChanged(pod) },
	})
	if err != nil {
		return err
	}
	return k.metrics.Agent.Register(k.claims.Collector())
}

// registerPlugins registers CSI drivers, DRA drivers and device plugins until ctx is cancelled.
func (k *Kubelet) registerPlugins(ctx context.Context) error {
	if err := k.csi.EnsureCSINode(ctx); err != nil {
		return err
	}

	var reporting sync.WaitGroup
	defer reporting.Wait()
	reports, stop := context.WithCancel(ctx)
	defer stop()
	reporting.Go(func() { k.csi.KeepReported(reports) })

	registry := &plugins.Registry{
		Dir: k.cfg.Layout.PluginsRegistry(), Root: k.privateRoot(), Log: k.cfg.Log,
		Handlers: map[string]plugins.Handler{registration.CSIPlugin: k.csi, registration.DRAPlugin: k.claims, registration.DevicePlugin: k.devices.Handler()},
	}
	return registry.Run(ctx)
}
