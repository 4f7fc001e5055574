package app

import (
	"context"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/proa-project/proa/internal/controlplane/membership"
	"github.com/proa-project/proa/internal/controlplane/membership/join"
	"github.com/proa-project/proa/internal/kube/informer"
	"github.com/proa-project/proa/internal/kube/kubeclient"
	"github.com/proa-project/proa/internal/network/liveness"
	"github.com/proa-project/proa/internal/node/withdraw"
)

// withdrawalLapse is how long a node waits for the stop that a command has announced. The command may have been killed.
const withdrawalLapse = time.Minute

func (s *system) newWithdrawal(clients *kubeclient.Set, annotate func(key, value string)) *withdraw.Withdrawal {
	shared := clients.Informers
	return withdraw.New(withdraw.Config{
		Node: s.cluster.Node, Client: clients.Client, Annotate: annotate, Log: s.log,
		Nodes: informer.Nodes(shared).Lister(), Services: informer.Services(shared).Lister(),
		Slices: informer.EndpointSlices(shared).Lister(), Pods: informer.Pods(shared).Lister(),
		IsSilent: func(node string) bool {
			view, _ := s.network.get().Liveness().View()
			return view.Silent(node)
		},
	})
}

// withdraw moves the traffic away from this node before its pods stop.
func (s *system) withdraw(ctx context.Context) {
	if loop := s.controlPlane.floating.get(); loop != nil {
		loop.HandOver(ctx)
	}
	if w := s.node.withdrawal.get(); w != nil {
		w.Begin(ctx)
	}
}

// cancelWithdrawal undoes withdraw.
func (s *system) cancelWithdrawal() {
	if loop := s.controlPlane.floating.get(); loop != nil {
		loop.Resume()
	}
	if w := s.node.withdrawal.get(); w != nil {
		w.Cancel()
	}
}

// withdrawOnRequest serves control.HandleWithdraw.
func (p *podStop) withdrawOnRequest(ctx context.Context) {
	p.s.withdraw(ctx)
	time.AfterFunc(withdrawalLapse, func() {
		if !p.begun.Load() {
			p.s.cancelWithdrawal()
		}
	})
}

// avoidSilentServers moves an agent's clients to another server as soon as theirs falls silent. The agent's report
// of that server would otherwise wait for a timeout.
func (s *system) avoidSilentServers(ctx context.Context, member *join.Member, shared informer.Factory) {
	var before liveness.View
	for {
		view, changed := s.network.get().Liveness().View()
		nodes, _ := informer.Nodes(shared).Lister().List(labels.Everything()) // an in-memory lister never fails
		var fallen, others []*v1.Node
		for _, n := range nodes {
			switch {
			case !view.Silent(n.Name):
				others = append(others, n)
			case !before.Silent(n.Name):
				fallen = append(fallen, n)
			}
		}
		member.AvoidServers(membership.ServerAddrs(fallen, member.ServerPort()), membership.ServerAddrs(others, member.ServerPort()))
		before = view

		select {
		case <-ctx.Done():
			return
		case <-changed:
		}
	}
}
