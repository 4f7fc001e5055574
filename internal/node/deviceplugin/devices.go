package deviceplugin

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"k8s.io/apimachinery/pkg/types"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
	pb "k8s.io/kubelet/pkg/apis/deviceplugin/v1beta1"
)

// AddDevices adds to the container's config the settings that the plugins returned for the devices that Admit allocated
// to it.
func (m *Manager) AddDevices(ctx context.Context, pod types.UID, config *runtimeapi.ContainerConfig) error {
	m.mu.Lock()
	allocations := m.pods[pod][config.GetMetadata().GetName()]
	m.mu.Unlock()
	for _, resource := range slices.Sorted(maps.Keys(allocations)) {
		a := allocations[resource]
		if err := m.preStart(ctx, resource, a.Devices); err != nil {
			return err
		}
		a.addTo(config)
	}
	return nil
}

// addTo adds the plugin's settings to a container config. The pod's own settings take precedence.
func (a *allocation) addTo(c *runtimeapi.ContainerConfig) {
	for _, env := range a.Env {
		if !slices.ContainsFunc(c.Envs, func(has *runtimeapi.KeyValue) bool { return has.Key == env.Key }) {
			c.Envs = append(c.Envs, env)
		}
	}
	for _, mount := range a.Mounts {
		if !slices.ContainsFunc(c.Mounts, func(has *runtimeapi.Mount) bool { return has.ContainerPath == mount.ContainerPath }) {
			c.Mounts = append(c.Mounts, mount)
		}
	}
	c.Devices = append(c.Devices, a.DeviceNodes...)
	c.CDIDevices = append(c.CDIDevices, a.CDIDevices...)
	if c.Annotations == nil {
		c.Annotations = map[string]string{}
	}
	maps.Copy(c.Annotations, a.Annotations)
}

// preStart lets a plugin prepare the devices before each start of a container, if it asks for that.
func (m *Manager) preStart(ctx context.Context, resource string, devices []string) error {
	m.mu.Lock()
	p := m.plugins[resource]
	m.mu.Unlock()
	if p == nil || !p.options.GetPreStartRequired() {
		return nil
	}
	client, err := p.client()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	if _, err := client.PreStartContainer(ctx, &pb.PreStartContainerRequest{DevicesIds: devices}); err != nil {
		return fmt.Errorf("device plugin PreStartContainer rpc failed with err: %w", err)
	}
	return nil
}

// Allocated returns the IDs of the container's devices by resource.
func (m *Manager) Allocated(pod types.UID, container string) map[string][]string {
	m.mu.Lock()
	defer m.mu.Unlock()
	out := map[string][]string{}
	for resource, a := range m.pods[pod][container] {
		out[resource] = a.Devices
	}
	return out
}

// Allocatable returns the IDs of all healthy devices by resource.
func (m *Manager) Allocatable() map[string][]string {
	m.mu.Lock()
	defer m.mu.Unlock()
	out := map[string][]string{}
	for resource, p := range m.plugins {
		for _, id := range slices.Sorted(maps.Keys(p.devices)) {
			if p.devices[id] {
				out[resource] = append(out[resource], id)
			}
		}
	}
	return out
}
