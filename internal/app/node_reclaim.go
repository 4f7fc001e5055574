package app

import (
	"context"
	"errors"

	hostapparmor "github.com/containerd/containerd/v2/pkg/apparmor"
	"golang.org/x/sync/errgroup"
	v1 "k8s.io/api/core/v1"
	statsapi "k8s.io/kubelet/pkg/apis/stats/v1alpha1"

	"github.com/proa-project/proa/internal/cluster/safemode"
	"github.com/proa-project/proa/internal/node/admission"
	"github.com/proa-project/proa/internal/node/cgroup"
	"github.com/proa-project/proa/internal/node/evict"
	"github.com/proa-project/proa/internal/node/imagegc"
	"github.com/proa-project/proa/internal/node/logrotate"
	"github.com/proa-project/proa/internal/node/podlife"
	"github.com/proa-project/proa/internal/node/register"
)

// startReclaim starts the loops that limit the node's use of disk and memory: image garbage collection, log rotation
// and eviction.
func (p *nodeAgent) startReclaim(ctx context.Context, components *errgroup.Group) error {
	collector, err := imagegc.New(imagegc.Config{
		Images: p.images, Runtime: p.runtime, Dir: p.layout.Images(), Policy: p.node.settings.Images, Log: p.log,
		Report: func(reason, message string) { p.nodeEvent(v1.EventTypeWarning, reason, message) },
	})
	if err != nil {
		return err
	}
	logs := p.node.settings.Logs
	logs.Runtime, logs.Log = p.runtime, p.log
	rotator, err := logrotate.New(logs)
	if err != nil {
		return err
	}
	cgroups, err := p.enforceAllocatable()
	if err != nil {
		return err
	}
	evictor, err := evict.New(p.evictionConfig(collector, cgroups))
	if err != nil {
		return err
	}
	components.Go(func() error { return rotator.Run(ctx) }) // never paused: running pods keep logging
	p.runPausable(ctx, components, safemode.NodeAgent, collector.Run, evictor.Run)
	return nil
}

// enforceAllocatable keeps pods from using the resources that are reserved for the system, and
// returns the cgroups that it has limited.
func (p *nodeAgent) enforceAllocatable() (*cgroup.Tree, error) {
	cgroups, err := cgroup.Open("/sys/fs/cgroup", p.layout.Cgroup()+"/kubepods")
	if err != nil {
		return nil, err
	}
	milliCPU, memory := p.registrar.PodsLimit()
	if !p.node.settings.EnforceAllocatable {
		memory = 0
	}
	if err := cgroups.LimitAll(milliCPU, memory); err != nil { // cgroup v1 rejects a limit below the usage
		p.log.Warn("Pods are not limited to the node's allocatable resources", "err", err)
	}
	return cgroups, nil
}

func (p *nodeAgent) evictionConfig(images *imagegc.Collector, cgroups *cgroup.Tree) evict.Config {
	c := p.node.settings.Eviction
	c.Node = p.stats.Node
	c.Summary = func(ctx context.Context) (*statsapi.Summary, error) { return p.stats.Summary(ctx, false) }
	c.Pods = p.agent.Pods
	c.PodsMemory = func() (evict.Observation, bool) {
		limit, used, ok := cgroups.AllMemory()
		return evict.Observation{Capacity: limit, Available: limit - used}, ok
	}
	c.Evict = func(pod *v1.Pod, e evict.Eviction) {
		p.recorder.AnnotatedEventf(pod, e.Annotations, v1.EventTypeWarning, evict.Reason, "%s", e.Message)
		p.metrics.PodEvicted(string(e.Signal))
		stop := p.agent.Evict
		if e.Signal == "" {
			stop = p.agent.EvictOverLimit
		}
		stop(e.UID, evict.Reason, e.Message, e.Grace)
	}
	c.Reclaim = func(ctx context.Context) error {
		containersErr := p.agent.RemoveDeadContainers(ctx) // first, since they keep their images in use
		_, err := images.RemoveUnused(ctx)
		return errors.Join(containersErr, err)
	}
	c.Pressure = func(pressure map[v1.NodeConditionType]bool) {
		p.pressure.Store(&pressure)
		p.registrar.SetPressure(register.Pressure{
			Memory: pressure[v1.NodeMemoryPressure], Disk: pressure[v1.NodeDiskPressure], PID: pressure[v1.NodePIDPressure],
		})
	}
	c.Event = func(reason, message string) { p.nodeEvent(v1.EventTypeWarning, reason, message) }
	c.Log = p.log
	return c
}

// admit returns why the node rejects a pod whose resources fit, or nil.
func (p *nodeAgent) admit(pod *v1.Pod) *podlife.Admission {
	node := admission.Node{ShuttingDown: p.shutdown.Active(), Sysctls: p.node.settings.Sysctls, AppArmor: hostapparmor.HostSupports()}
	if pressure := p.pressure.Load(); pressure != nil {
		node.Pressure = *pressure
	}
	return admission.Check(node, pod)
}
