package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/proa-project/proa/internal/node/execute"
	"github.com/proa-project/proa/internal/node/podlife"
)

// Evict stops a pod to protect the node. The pod gets the condition DisruptionTarget and, unless all its containers
// exit with code 0, the phase Failed with the reason and message.
func (a *Agent) Evict(uid types.UID, reason, message string, grace time.Duration) {
	if a.running() {
		a.loop.Evict(uid, podlife.Desired{Reason: reason, Message: message, Grace: grace})
	}
}

// EvictOverLimit is like Evict for a pod that exceeds its own limits or the node's volume limit. The pod does not get the
// DisruptionTarget condition, so a Job counts the failure.
func (a *Agent) EvictOverLimit(uid types.UID, reason, message string, grace time.Duration) {
	if a.running() {
		a.loop.Evict(uid, podlife.Desired{Reason: reason, Message: message, Grace: grace, OverLimit: true})
	}
}

// Releasing reports whether a pod has terminated but still holds volumes or a cgroup.
func (a *Agent) Releasing(uid types.UID) bool { return a.running() && a.loop.Releasing(uid) }

// RemoveDeadContainers removes the containers of terminal pods with their writable layers and logs,
// which otherwise stay until the pods are deleted. The pods' statuses do not change.
func (a *Agent) RemoveDeadContainers(ctx context.Context) error {
	var errs []error
	for _, pod := range a.Pods() {
		if pod.Status.Phase != v1.PodSucceeded && pod.Status.Phase != v1.PodFailed {
			continue
		}
		seen, err := a.observer.Pod(ctx, pod.UID)
		errs = append(errs, err)
		for _, c := range seen.Instances {
			if c.Alive() {
				continue
			}
			action := podlife.Action{Kind: podlife.RemoveContainer, Container: c.Name, ContainerID: c.ID}
			if out := a.executor.Do(ctx, execute.Request{Pod: pod, Action: action, Observed: podlife.Observed{Instances: seen.Instances}}); out.Failed {
				errs = append(errs, fmt.Errorf("remove container %s of pod %s/%s: %s", c.Name, pod.Namespace, pod.Name, out.Message))
			}
		}
	}
	return errors.Join(errs...)
}
