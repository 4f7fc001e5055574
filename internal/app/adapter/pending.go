package adapter

import (
	"context"
	"sync"
	"time"

	corelisters "k8s.io/client-go/listers/core/v1"

	"github.com/proa-project/proa/internal/controlplane/scheduler"
)

// PendingPods explains why pods are unschedulable. It reports nothing unless this server is the
// scheduler's leader.
type PendingPods struct {
	mu        sync.Mutex
	scheduler *scheduler.Scheduler
	pods      corelisters.PodLister
}

// Set installs the scheduler for the current leadership term; nil removes it.
func (p *PendingPods) Set(s *scheduler.Scheduler, pods corelisters.PodLister) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.scheduler, p.pods = s, pods
}

// rejectionTimeout limits how long the scheduler may take to explain a pending pod.
const rejectionTimeout = 2 * time.Second

// Rejections returns why each node can't take a pod that is not scheduled.
func (p *PendingPods) Rejections(ctx context.Context, namespace, name string) []scheduler.Rejection {
	p.mu.Lock()
	current, pods := p.scheduler, p.pods
	p.mu.Unlock()
	if current == nil {
		return nil
	}
	pod, err := pods.Pods(namespace).Get(name)
	if err != nil || pod.Spec.NodeName != "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, rejectionTimeout)
	defer cancel()
	return current.Rejections(ctx, pod)
}
