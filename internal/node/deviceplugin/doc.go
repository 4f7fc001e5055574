// Package deviceplugin implements the node's side of the device plugin API
// (k8s.io/kubelet/pkg/apis/deviceplugin/v1beta1). Device plugins are processes that advertise host devices as extended
// resources; pods request them in their limits.
//
//	plugin ──Register──▶ kubelet.sock ─▶ ListAndWatch ─▶ capacity and allocatable of the node
//	pod is admitted ─▶ choose devices ─▶ Allocate ─▶ environment, mounts and devices of its containers
//
// Plugins may also register through the plugin registry directory. Several plugin instances may serve one resource
// during a rollout. Allocations are persisted in a file, because containers outlive the agent. Devices are released
// when their pod terminates. Error messages match the kubelet's.
package deviceplugin
