package node

import (
	"context"
	"slices"
	"sync"
	"time"

	v1 "k8s.io/api/core/v1"

	"github.com/proa-project/proa/internal/kube/pods"
	"github.com/proa-project/proa/internal/node/execute"
	"github.com/proa-project/proa/internal/node/podlife"
)

// StopContainers stops a pod's containers before the host shuts down. All preStop hooks start immediately, and each
// container has the rest of the grace period to exit; sidecars get their stop signal last, in reverse order. It returns
// when all have exited. The API object is unchanged, so the containers restart when the host boots.
// It must be called after Run has returned, or the agent restarts them.
func (a *Agent) StopContainers(ctx context.Context, pod *v1.Pod, grace time.Duration) error {
	seen, err := a.observer.Pod(ctx, pod.UID)
	if err != nil {
		return err
	}
	grace = max(grace, time.Second) // as in the kubelet, preStop hooks start even with a grace period of 0
	deadline := a.cfg.Clock.Now().Add(grace)
	graceful, cancel := context.WithTimeout(ctx, grace)
	defer cancel()
	executor := execute.New(execute.Config{Runtime: a.cfg.Runtime, Node: a.nodeFacts, HTTP: hookClient(), Clock: a.cfg.Clock, Log: a.cfg.Log})
	do := func(ctx context.Context, c podlife.Instance, action podlife.Action) {
		action.Container, action.ContainerID = c.Name, c.ID
		action.Grace = max(deadline.Sub(a.cfg.Clock.Now()), a.cfg.Policy.MinimumGrace)
		if out := executor.Do(ctx, execute.Request{Pod: pod, Action: action}); out.Failed {
			a.cfg.Log.Warn("Failed to stop container gracefully", pods.LogAttr(pod), "container", c.Name, "action", action.Kind, "err", out.Message)
		}
	}
	alive := slices.DeleteFunc(slices.Clone(seen.Instances), func(c podlife.Instance) bool { return !c.Alive() })
	exited, rank := map[string]chan struct{}{}, map[string]int{}
	for _, c := range alive {
		exited[c.ID], rank[c.ID] = make(chan struct{}), stopOrder(pod, c.Name)
	}
	var wg sync.WaitGroup
	for _, c := range alive {
		wg.Go(func() {
			defer close(exited[c.ID])
			if hasPreStop(pod, c.Name) {
				do(graceful, c, podlife.Action{Kind: podlife.RunHook, Hook: podlife.PreStop})
			}
			for _, other := range alive {
				if rank[other.ID] < rank[c.ID] {
					select {
					case <-exited[other.ID]:
					case <-graceful.Done():
					}
				}
			}
			do(ctx, c, podlife.Action{Kind: podlife.StopContainer})
		})
	}
	wg.Wait()
	return ctx.Err()
}

// stopOrder ranks a container: lower ranks stop first. Sidecars follow all other containers, in reverse order.
func stopOrder(pod *v1.Pod, name string) int {
	i := slices.IndexFunc(pod.Spec.InitContainers, func(c v1.Container) bool { return c.Name == name && pods.IsSidecar(&c) })
	if i < 0 {
		return 0
	}
	return len(pod.Spec.InitContainers) - i
}

func hasPreStop(pod *v1.Pod, name string) bool {
	for _, list := range [][]v1.Container{pod.Spec.Containers, pod.Spec.InitContainers} {
		for _, c := range list {
			if c.Name == name {
				return c.Lifecycle != nil && c.Lifecycle.PreStop != nil
			}
		}
	}
	return false
}
