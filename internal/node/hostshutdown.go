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

// StopContainers stops a pod's containers before the host shuts down. Each runs its preStop hook and has the rest of
// the grace period to exit; sidecars stop last, in reverse order. It returns when all have exited. The API object is unchanged, so the
// containers restart when the host boots. It must be called after Run has returned, or the agent restarts them.
func (a *Agent) StopContainers(ctx context.Context, pod *v1.Pod, grace time.Duration) error {
	seen, err := a.observer.Pod(ctx, pod.UID)
	if err != nil {
		return err
	}
	deadline := a.cfg.Clock.Now().Add(grace)
	executor := execute.New(execute.Config{Runtime: a.cfg.Runtime, Node: a.nodeFacts, HTTP: hookClient(), Clock: a.cfg.Clock, Log: a.cfg.Log})
	var wg sync.WaitGroup
	stop := func(selects func(name string) bool) {
		for _, c := range seen.Instances {
			if c.Alive() && selects(c.Name) {
				wg.Go(func() { a.stopContainer(ctx, executor, pod, c, deadline) })
			}
		}
		// Wait for these containers before stopping the next sidecar. Once the deadline has passed, skip the wait, so
		// that the remaining sidecars stop in parallel.
		if a.cfg.Clock.Now().Before(deadline) {
			wg.Wait()
		}
	}
	stop(func(name string) bool { return !isSidecar(pod, name) })
	for _, c := range slices.Backward(pod.Spec.InitContainers) {
		stop(func(name string) bool { return name == c.Name && pods.IsSidecar(&c) })
	}
	wg.Wait()
	return ctx.Err()
}

// minimumGrace is the time that a container gets to exit even if the pod's grace period has been used up.
const minimumGrace = time.Second

func (a *Agent) stopContainer(ctx context.Context, executor *execute.Executor, pod *v1.Pod, c podlife.Instance, deadline time.Time) {
	left := func() time.Duration { return max(deadline.Sub(a.cfg.Clock.Now()), minimumGrace) }
	do := func(ctx context.Context, action podlife.Action) {
		action.Container, action.ContainerID, action.Grace = c.Name, c.ID, left()
		if out := executor.Do(ctx, execute.Request{Pod: pod, Action: action}); out.Failed {
			a.cfg.Log.Warn("Failed to stop container gracefully", pods.LogAttr(pod), "container", c.Name, "action", action.Kind, "err", out.Message)
		}
	}
	if hasPreStop(pod, c.Name) {
		hook, cancel := context.WithTimeout(ctx, left())
		do(hook, podlife.Action{Kind: podlife.RunHook, Hook: podlife.PreStop})
		cancel()
	}
	do(ctx, podlife.Action{Kind: podlife.StopContainer})
}

func isSidecar(pod *v1.Pod, name string) bool {
	return slices.ContainsFunc(pod.Spec.InitContainers, func(c v1.Container) bool { return c.Name == name && pods.IsSidecar(&c) })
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
