package app

import (
	"context"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/proa-project/proa/internal/diagnose/observer"
	"github.com/proa-project/proa/internal/kube/informer"
	"github.com/proa-project/proa/internal/kube/kubeclient"
	"github.com/proa-project/proa/internal/kube/observation"
	"github.com/proa-project/proa/internal/network/nodenet"
	"github.com/proa-project/proa/internal/runtime/syscallwatch"
)

// observers holds the records of pods' failures, and the ports through which components feed them. The ports are nil if
// this process observes nothing.
type observers struct {
	records  *observer.Observer
	record   observation.Recorder
	network  nodenet.Observer
	syscalls *syscallwatch.Watcher
}

func (s *system) observes() bool { return s.role.hasNode() && s.config.Node.Observe }

func (s *system) openObservers() {
	o := observer.New()
	if s.observers.records = o; s.observes() {
		s.observers = observers{o, o.Record, o, syscallwatch.New(o.Record)}
	}
}

func (s *system) startObservers(ctx context.Context, clients *kubeclient.Set, components *errgroup.Group) error {
	if !s.observes() {
		return nil
	}
	components.Go(func() error { return s.observers.records.Run(ctx) })
	components.Go(func() error { return s.observers.syscalls.Run(ctx) })
	return s.observers.records.Start(observer.Config{
		Local: informer.Pods(clients.Informers).Informer(), All: s.network.get().KnownPods,
		Domain: s.node.settings.ClusterDomain, ResolvConf: s.node.settings.ResolvConf, SeccompDefault: !s.node.settings.Limits.NoSeccompDefault,
	})
}

// pollObservers brings the records up to date, and returns what this node cannot observe.
func (s *system) pollObservers() []observation.Gap {
	if !s.observes() {
		return []observation.Gap{{What: "the application's failures", Because: "the node runs with --observe=false"}}
	}
	gaps := append(s.observers.syscalls.Poll(), s.network.get().Gaps()...)
	if !s.builtInRuntime() {
		gaps = append(gaps, observation.Gap{What: "system calls", Because: "the node uses an external container runtime"})
	}
	if servers := s.node.settings.ClusterDNS; len(servers) > 0 && !slices.Contains(servers, s.cluster.DNSAddrs()[0].String()) {
		gaps = append(gaps, observation.Gap{What: "DNS lookups", Because: "the node's clusterDNS is an external server"})
	}
	return gaps
}
