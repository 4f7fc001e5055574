package admit

import (
	"context"
	"errors"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apiserver/pkg/admission"
)

// NodeSelectors configures PodNodeSelector. It maps a namespace to the labels that its pods may select, and
// "clusterDefaultNodeSelector" to the selector of namespaces without the annotation.
type NodeSelectors map[string]labels.Set

const nodeSelectorAnnotation = "scheduler.alpha.kubernetes.io/node-selector"

func parseNodeSelectors(texts map[string]string) (all NodeSelectors, err error) {
	all = NodeSelectors{}
	for key, text := range texts {
		if all[key], err = labels.ConvertSelectorToLabelsMap(text); err != nil {
			return nil, fmt.Errorf("podNodeSelectorPluginConfig.%s: %w", key, err)
		}
	}
	return all, nil
}

// PodNodeSelector adds the namespace's node selector to a pod, and rejects selectors that the namespace does not allow.
func PodNodeSelector(config NodeSelectors, namespace namespaceGetter) admission.Interface {
	admit := func(ctx context.Context, r Request[*corev1.Pod], merge bool) error {
		ns, err := namespace(ctx, r.GetNamespace())
		if err != nil {
			return err
		}
		required := config["clusterDefaultNodeSelector"]
		if text, ok := ns.Annotations[nodeSelectorAnnotation]; ok {
			if required, err = labels.ConvertSelectorToLabelsMap(text); err != nil {
				return err
			}
		}
		spec := &r.Object.Spec
		if labels.Conflicts(required, spec.NodeSelector) {
			return apierrors.NewForbidden(pods, r.Object.Name, errors.New("pod node label selector conflicts with its namespace node label selector"))
		}
		if merge {
			spec.NodeSelector = labels.Merge(required, spec.NodeSelector)
		}
		if allowed := config[ns.Name]; len(allowed) > 0 && !labels.ValidatedSetSelector(spec.NodeSelector).Matches(allowed) {
			return apierrors.NewForbidden(pods, r.Object.Name, errors.New("pod node label selector labels conflict with its namespace whitelist"))
		}
		return nil
	}
	return Plugin[*corev1.Pod]{Resource: pods, Operations: onCreate,
		Mutate: func(ctx context.Context, r Request[*corev1.Pod]) error { return admit(ctx, r, true) },
		Check:  func(ctx context.Context, r Request[*corev1.Pod]) error { return admit(ctx, r, false) }}
}

// LimitPodHardAntiAffinityTopology rejects required anti-affinity that would keep other pods off more than one node.
func LimitPodHardAntiAffinityTopology() admission.Interface {
	return Plugin[*corev1.Pod]{Resource: pods, Operations: onWrite,
		Check: func(_ context.Context, r Request[*corev1.Pod]) error {
			affinity := r.Object.Spec.Affinity
			if affinity == nil || affinity.PodAntiAffinity == nil {
				return nil
			}
			for _, term := range affinity.PodAntiAffinity.RequiredDuringSchedulingIgnoredDuringExecution {
				if term.TopologyKey != corev1.LabelHostname {
					return apierrors.NewForbidden(pods, r.Object.Name, fmt.Errorf(
						"affinity.PodAntiAffinity.RequiredDuringScheduling has TopologyKey %s but only key %s is allowed", term.TopologyKey, corev1.LabelHostname))
				}
			}
			return nil
		}}
}
