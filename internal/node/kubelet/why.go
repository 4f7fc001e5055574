package kubelet

import (
	"slices"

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
