package kubelet

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	v1 "k8s.io/api/core/v1"
	"k8s.io/client-go/tools/record"
	statsapi "k8s.io/kubelet/pkg/apis/stats/v1alpha1"

	"github.com/proa-project/proa/internal/node"
	"github.com/proa-project/proa/internal/node/cgroup"
	"github.com/proa-project/proa/internal/node/evict"
	"github.com/proa-project/proa/internal/node/imagegc"
	"github.com/proa-project/proa/internal/node/logrotate"
	"github.com/proa-project/proa/internal/node/metrics"
	"github.com/proa-project/proa/internal/node/nodeconfig"
	"github.com/proa-project/proa/internal/node/register"
	"github.com/proa-project/proa/internal/node/stats"
)

// reclaimConfig configures newReclaimLoops. All fields but PruneCache, PruneRegistry and KeptFiles are required.
type reclaimConfig struct {
	Settings  *nodeconfig.Settings
	ImagesDir func() string
	Cgroups   *cgroup.Tree // cgroup tree of all pods

	Agent     *node.Agent
	Runtime   node.Runtime
	Images    node.Images
	Registrar *register.Registrar
	Stats     *stats.Provider
	Metrics   *metrics.Metrics

	// PruneCache deletes cached layers that belong to no image. It is nil if the runtime has no such cache.
	PruneCache func(context.Context) error
	// PruneRegistry deletes the registry's unused images, however new. Routine garbage collection therefore does not call it.
	PruneRegistry func(context.Context)
	KeptFiles     func() []string
	// Pressure is called with the node's pressure conditions whenever they change.
	Pressure func(map[v1.NodeConditionType]bool)
	Recorder record.EventRecorder
	// Warn records a warning event about the node.
	Warn func(reason, message string)
	Log  *slog.Logger
}

// reclaimLoops holds the background components. The caller must call Run on each of them.
type reclaimLoops struct {
	Images   *imagegc.Collector
	Logs     *logrotate.Rotator
	Eviction *evict.Manager
	// FreeImages removes all unused images and layers, which can be pulled again.
	FreeImages func(context.Context) error
	// RelieveDisk also prunes the registry, which may have the only copy of an image. It is the last step before an eviction.
	RelieveDisk func(context.Context) error
}

// newReclaimLoops applies the node's allocatable limits to the cgroup of all pods and to the reserved cgroups, and creates the loops.
func newReclaimLoops(c reclaimConfig) (l reclaimLoops, err error) {
	l.Images, err = imagegc.New(imagegc.Config{Images: c.Images, Runtime: c.Runtime, PruneCache: c.PruneCache, Dir: c.ImagesDir, Policy: c.Settings.Images, Report: c.Warn, Log: c.Log})
	if err != nil {
		return l, err
	}
	logs := c.Settings.Logs
	logs.Runtime, logs.Log = c.Runtime, c.Log
	if l.Logs, err = logrotate.New(logs); err != nil {
		return l, err
	}
	c.Registrar.WatchCapacity(c.enforceAllocatable)
	c.enforceReserved()
	l.FreeImages = func(ctx context.Context) error {
		_, err := l.Images.RemoveUnused(ctx)
		if c.PruneCache != nil {
			err = errors.Join(err, c.PruneCache(ctx))
		}
		return err
	}
	l.RelieveDisk = func(ctx context.Context) error {
		err := l.FreeImages(ctx)
		if c.PruneRegistry != nil {
			c.PruneRegistry(ctx) // it has kept the layers of those images
		}
		return err
	}
	l.Eviction, err = evict.New(c.eviction(l.RelieveDisk))
	return l, err
}

// enforceAllocatable keeps pods from using the resources that are reserved for the system.
// The eviction threshold is not subtracted, so pods are evicted before they reach the limit.
func (c reclaimConfig) enforceAllocatable(capacity v1.ResourceList) {
	var reserved v1.ResourceList
	if c.Settings.EnforceAllocatable {
		reserved = c.Settings.Register.Reserve.Resources
	}
	// Only warn on failure, because cgroup v1 rejects a memory limit below the current usage.
	if err := c.Cgroups.LimitAll(capacity, reserved); err != nil {
		c.Log.Warn("Pods are not limited to the node's allocatable resources", "err", err)
	}
}

// enforceReserved limits the host's daemons to the resources that are reserved for them. The kubelet exits if that fails,
// but existing clusters may have such settings, and an upgrade must not stop them.
func (c reclaimConfig) enforceReserved() {
	for _, r := range c.Settings.ReservedCgroups {
		if err := c.Cgroups.LimitReserved(r.Path, r.Limits); err != nil {
			c.Log.Warn("A cgroup is not limited to its reserved resources", "field", r.Field, "cgroup", r.Path, "err", err)
			c.Warn("FailedNodeAllocatableEnforcement", fmt.Sprintf("Failed to limit %s %q: %v", r.Field, r.Path, err))
		}
	}
}

func (c reclaimConfig) eviction(freeImages func(context.Context) error) evict.Config {
	e := c.Settings.Eviction
	e.Node, e.Pods, e.Evict, e.Event, e.Log = c.Stats.Node, c.Agent.Pods, c.evict, c.Warn, c.Log
	e.Releasing = c.Agent.Releasing
	e.Kept = c.KeptFiles
	e.HasImageDisk = c.Stats.HasImageDisk
	e.Summary = func(ctx context.Context) (*statsapi.Summary, error) { return c.Stats.Summary(ctx, false) }
	e.PodsMemory = func() (evict.Observation, bool) {
		limit, used, ok := c.Cgroups.AllMemory()
		return evict.Observation{Capacity: limit, Available: limit - used}, ok && c.Settings.EnforceAllocatable
	}
	e.Reclaim = func(ctx context.Context) error {
		// Remove dead containers first, because they keep their images in use.
		containersErr := c.Agent.RemoveDeadContainers(ctx)
		return errors.Join(containersErr, freeImages(ctx), awaitDeletions(ctx, c.Stats.Node))
	}
	e.Pressure = func(pressure map[v1.NodeConditionType]bool) {
		c.Pressure(pressure)
		c.Registrar.SetPressure(register.Pressure{
			Memory: pressure[v1.NodeMemoryPressure], Disk: pressure[v1.NodeDiskPressure], PID: pressure[v1.NodePIDPressure],
		})
	}
	return e
}

func (c reclaimConfig) evict(pod *v1.Pod, e evict.Eviction) {
	c.Recorder.AnnotatedEventf(pod, e.Annotations, v1.EventTypeWarning, evict.Reason, "%s", e.Message)
	c.Metrics.PodEvicted(string(e.Signal))
	stop := c.Agent.Evict
	if e.Signal == "" {
		stop = c.Agent.EvictOverLimit
	}
	stop(e.UID, evict.Reason, e.Message, e.Grace)
}
