// Package leader runs the scheduler, with its volume binder and device allocator, while this server is the elected leader.
package leader

import (
	"context"

	"golang.org/x/sync/errgroup"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/record"

	"github.com/proa-project/proa/internal/controlplane/scheduler"
	"github.com/proa-project/proa/internal/controlplane/scheduler/devices"
	"github.com/proa-project/proa/internal/controlplane/scheduler/profile"
	"github.com/proa-project/proa/internal/controlplane/scheduler/volumes"
	"github.com/proa-project/proa/internal/kube/informer"
	"github.com/proa-project/proa/internal/kube/kubeclient"
)

// Start creates a scheduler and runs it until ctx, which spans one leadership term, is cancelled.
func (p *Scheduler) Start(ctx context.Context, api *rest.Config, profiles *profile.Set, shared informer.Factory, components *errgroup.Group) error {
	clients, err := kubeclient.New(ctx, kubeclient.Scheduler, api, shared)
	if err != nil {
		return err
	}
	binder, err := volumes.New(clients.Client, clients.Informers)
	if err != nil {
		return err
	}
	allocator, err := devices.New(ctx, clients.Client, clients.Informers)
	if err != nil {
		return err
	}
	recorders := map[string]record.EventRecorder{}
	for name := range profiles.ByName {
		recorders[name] = clients.Recorder(name, "")
	}
	sched, err := scheduler.New(scheduler.Config{
		Profiles: profiles, Recorders: recorders,
		Client: clients.Client, Informers: clients.Informers, Recorder: clients.Recorder(scheduler.Name, ""), Clock: clients.Clock, Volumes: binder, Devices: allocator,
	})
	if err != nil {
		return err
	}
	components.Go(func() error {
		p.set(sched, informer.Pods(clients.Informers).Lister())
		defer p.set(nil, nil)
		return sched.Run(ctx)
	})
	return nil
}
