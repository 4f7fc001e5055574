package tainteviction

import (
	"slices"
	"sync"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// seenTaints records when each NoExecute taint was first seen, because few clients set timeAdded.
type seenTaints struct {
	mu     sync.Mutex
	byNode map[string][]v1.Taint
}

// update returns the node's NoExecute taints, with a missing timeAdded set to when the taint was first seen.
func (s *seenTaints) update(node *v1.Node, now time.Time) []v1.Taint {
	taints := noExecuteTaints(node)
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range taints {
		if taints[i].TimeAdded != nil {
			continue
		}
		taints[i].TimeAdded = &metav1.Time{Time: now}
		if j := slices.IndexFunc(s.byNode[node.Name], func(t v1.Taint) bool { return t.MatchTaint(&taints[i]) }); j >= 0 {
			taints[i].TimeAdded = s.byNode[node.Name][j].TimeAdded
		}
	}
	if len(taints) == 0 {
		delete(s.byNode, node.Name)
	} else {
		s.byNode[node.Name] = taints
	}
	return taints
}

func (s *seenTaints) forget(node string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.byNode, node)
}
