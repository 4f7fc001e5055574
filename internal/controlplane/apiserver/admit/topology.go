package admit

import (
	"context"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apiserver/pkg/admission"
)

// topologyLabels are copied from a node to its pods, which can read them through the
// downward API.
var topologyLabels = []string{corev1.LabelTopologyZone, corev1.LabelTopologyRegion}

// PodTopologyLabels labels pods with their node's zone and region, when they are
// created with a node or bound to one.
type PodTopologyLabels struct {
	node func(ctx context.Context, name string) (*corev1.Node, error)
}

var _ admission.MutationInterface = PodTopologyLabels{}

// NewPodTopologyLabels returns the plugin; get looks up a node.
func NewPodTopologyLabels(get func(ctx context.Context, name string) (*corev1.Node, error)) admission.Interface {
	return PodTopologyLabels{get}
}

func (PodTopologyLabels) Handles(o admission.Operation) bool { return o == admission.Create }

func (p PodTopologyLabels) Admit(ctx context.Context, a admission.Attributes, _ admission.ObjectInterfaces) error {
	if a.GetResource().GroupResource() != pods {
		return nil
	}
	switch o := a.GetObject().(type) {
	case *corev1.Pod:
		if a.GetSubresource() == "" && o.Spec.NodeName != "" {
			return p.label(ctx, o.Spec.NodeName, &o.Labels)
		}
	case *corev1.Binding:
		if o.Target.Kind == "Node" || o.Target.Kind == "" {
			return p.label(ctx, o.Target.Name, &o.Labels)
		}
	}
	return nil
}

func (p PodTopologyLabels) label(ctx context.Context, node string, labels *map[string]string) error {
	n, err := p.node(ctx, node)
	if notFound(err) {
		return nil // not an error: a pod may be assigned to a node that does not exist yet
	}
	if err != nil {
		return err
	}
	for _, key := range topologyLabels {
		if value, ok := n.Labels[key]; ok {
			if *labels == nil {
				*labels = map[string]string{}
			}
			(*labels)[key] = value
		}
	}
	return nil
}
