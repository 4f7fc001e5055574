package app

import (
	"context"

	hostapparmor "github.com/containerd/containerd/v2/pkg/apparmor"
	"golang.org/x/sync/errgroup"
	v1 "k8s.io/api/core/v1"
	statsapi "k8s.io/kubelet/pkg/apis/stats/v1alpha1"

	"github.com/proa-project/proa/internal/node/admission"
	"github.com/proa-project/proa/internal/node/evict"
	"github.com/proa-project/proa/internal/node/imagegc"
	"github.com/proa-project/proa/internal/node/logrotate"
	"github.com/proa-project/proa/internal/node/podlife"
	"github.com/proa-project/proa/internal/node/register"
)

// startReclaim starts what limits the node's use of disk and memory: image garbage
// collection, log rotation and eviction.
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
	evictor, err := evict.New(p.evictionConfig(collector))
	if err != nil {
		return err
	}
	for _, run := range []func(context.Context) error{collector.Run, rotator.Run, evictor.Run} {
		components.Go(func() error { return run(ctx) })
	}
	return nil
}

func (p *nodeAgent) evictionConfig(images *imagegc.Collector) evict.Config {
	c := p.node.settings.Eviction
	c.Node = p.stats.Node
	c.Summary = func(ctx context.Context) (*statsapi.Summary, error) { return p.stats.Summary(ctx, false) }
	c.Pods = p.agent.Pods
	c.Evict = func(pod *v1.Pod, e evict.Eviction) {
		p.recorder.Event(pod, v1.EventTypeWarning, evict.Reason, e.Message)
		p.metrics.PodEvicted(string(e.Signal))
		p.agent.Evict(e.UID, evict.Reason, e.Message, e.Grace)
	}
	c.Reclaim = func(ctx context.Context) error {
		_, err := images.RemoveUnused(ctx)
		return err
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
