package loop

import (
	"context"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/proa-project/proa/internal/node/podlife"
)

// Probes runs the probe workers of the pods on this node.
type Probes interface {
	// Run runs the workers until ctx is canceled and passes results to sink, which never blocks.
	Run(ctx context.Context, sink func(podlife.ProbeResult)) error
	// Sync makes the pod's workers match the given running containers: it starts missing workers and stops those of
	// containers that are not listed. An empty list stops them all. It is cheap if nothing has changed, and safe for
	// concurrent use.
	Sync(pod *v1.Pod, containers []ProbedContainer)
}

// ProbedContainer is a running container that has probes.
type ProbedContainer struct {
	Name, ID  string
	PodIP     string // target of httpGet, tcpSocket and grpc probes without a host
	StartedAt time.Time
	// Started is true if the startup probe has succeeded, or there is none. While it is false, only the startup probe
	// runs; afterwards, only the liveness and readiness probes run.
	Started bool
	// Stopping is true if the pod is terminating. As in the kubelet, only the readiness probe continues, so that
	// endpoints stay correct while connections drain.
	Stopping bool
}

// StaticPodSource delivers static pods.
type StaticPodSource interface {
	// Run passes the full list of static pods to the callback after every change, until ctx is canceled. The pods are
	// complete: defaults applied, named NAME-NODE, with UID, spec.nodeName and the annotations
	// kubernetes.io/config.{source,hash,seen}.
	Run(ctx context.Context, set func([]*v1.Pod)) error
}

// MirrorPods manages the mirror pods of static pods in the API server.
type MirrorPods interface {
	// Ensure returns an up-to-date mirror pod for the static pod (see podlife.Mirrors), creating it if needed. It
	// returns nil, nil if the caller must retry later, for example while the API server is unavailable.
	Ensure(ctx context.Context, static *v1.Pod, terminal bool) (*v1.Pod, error)
	// Remove deletes this node's mirror pod with the given name, if there is one.
	Remove(ctx context.Context, namespace, name string) error
}

// DeviceHealth reports the health of the devices of ResourceClaims; *dra.Manager implements it.
type DeviceHealth interface {
	// Health returns the health of the container's devices, for the container status.
	Health(pod *v1.Pod, c *v1.Container) []v1.ResourceStatus
}

// DevicePlugins tracks the devices that device plugins have allocated to pods; *deviceplugin.Manager implements it.
type DevicePlugins interface {
	DeviceHealth
	// Readmit returns an error if a pod admitted before an agent restart can no longer use its devices.
	Readmit(pod types.UID) error
}
