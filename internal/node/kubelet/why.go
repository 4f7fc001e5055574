package kubelet

import (
	"context"
	"slices"

	v1 "k8s.io/api/core/v1"

	"github.com/proa-project/proa/internal/kube/volumeusage"
	"github.com/proa-project/proa/internal/node"
	"github.com/proa-project/proa/internal/node/history"
	"github.com/proa-project/proa/internal/node/podlife"
)

// Why explains the state of pods, including the progress of their image pulls if the runtime reports it.
func (k *Kubelet) Why(namespace, name string) []node.Explanation {
	found := k.Agent.Why(namespace, name)
	if progressOf := k.cfg.Runtime.PullProgress; progressOf != nil {
		for i := range found {
			addPullProgress(&found[i], progressOf)
		}
	}
	return found
}

// addPullProgress adds the progress of ongoing image pulls to a pod's `proa why` output. The CRI has no API for pull
// progress, so progressOf queries the built-in runtime directly.
func addPullProgress(e *node.Explanation, progressOf func(image string) (string, bool)) {
	e.InFlight, e.Spans = slices.Clone(e.InFlight), slices.Clone(e.Spans)
	for i := range e.Spans {
		span := &e.Spans[i]
		if span.Kind != history.Pull || !span.To.IsZero() {
			continue
		}
		progress, ok := progressOf(span.Note)
		if !ok {
			continue
		}
		span.Note += ": " + progress
		for j := range e.InFlight {
			if a := &e.InFlight[j]; a.Kind == podlife.PullImage && a.Container == span.Lane && a.Since.Equal(span.From) {
				a.Why = span.Note + "; " + a.Why
			}
		}
	}
}

// Storage returns the bytes in the writable layer of each of a pod's containers, and the volumes whose claims are empty.
func (k *Kubelet) Storage(ctx context.Context, pod *v1.Pod) (layers map[string]uint64, emptyClaims []string) {
	return k.stats.Layers(ctx, pod), k.stats.EmptyClaims(pod)
}

// VolumeUsage is stats.Provider.Directories.
func (k *Kubelet) VolumeUsage(ctx context.Context, setAside []string) ([]volumeusage.Directory, error) {
	return k.stats.Directories(ctx, setAside)
}
