package app

import (
	"context"
	"time"

	corelisters "k8s.io/client-go/listers/core/v1"

	"github.com/proa-project/proa/internal/controlplane/scheduler"
)

// refusalTimeout limits how long the scheduler may take to explain a pending pod.
const refusalTimeout = 2 * time.Second

// pendingPods explains why pods are not scheduled. The zero value is for nodes without a scheduler.
type pendingPods struct {
	scheduler *scheduler.Scheduler
	pods      corelisters.PodLister
}

func (s *server) setPending(p pendingPods) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pending = p
}

// refusals returns why each node can't take a pod that is not scheduled.
func (s *server) refusals(ctx context.Context, namespace, name string) []scheduler.Refusal {
	s.mu.Lock()
	p := s.pending
	s.mu.Unlock()
	if p.scheduler == nil {
		return nil
	}
	pod, err := p.pods.Pods(namespace).Get(name)
	if err != nil || pod.Spec.NodeName != "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, refusalTimeout)
	defer cancel()
	return p.scheduler.Refusals(ctx, pod)
}
