package informer

import (
	"slices"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/tools/cache"

	"github.com/proa-project/proa/internal/kube/selectors"
)

// Indexes of pods that all components share.
const (
	byNode  = "node"
	byLabel = "label"
)

// PodsOfNodes returns a function that finds the pods that are bound to a node. Callers must not modify them.
func PodsOfNodes(pods cache.SharedIndexInformer) (find func(node string) []*v1.Pod, err error) {
	return Index(pods, byNode, func(p *v1.Pod) []string { return []string{p.Spec.NodeName} })
}

// PodFinder returns the pods of a namespace that match a selector. Callers must not modify them.
type PodFinder func(namespace string, selector labels.Selector) []*v1.Pod

// SelectedPods returns a PodFinder backed by a label index. It scans all pods of the namespace only if the selector has
// no exact-match requirement.
func SelectedPods(pods cache.SharedIndexInformer) (PodFinder, error) {
	labeled, err := Index(pods, byLabel, func(p *v1.Pod) []string { return selectors.LabelKeys(p.Namespace, p.Labels) })
	return func(namespace string, selector labels.Selector) []*v1.Pod {
		return slices.DeleteFunc(labeled(selectors.Key(namespace, selector)), func(p *v1.Pod) bool { return !selector.Matches(labels.Set(p.Labels)) })
	}, err
}
