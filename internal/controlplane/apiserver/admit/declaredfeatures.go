package admit

import (
	"context"
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/version"
	"k8s.io/apiserver/pkg/admission"
	"k8s.io/component-helpers/nodedeclaredfeatures"
)

// DeclaredFeatures rejects changes to a running pod that need a feature which its node does not declare. The server
// argument is the Kubernetes version of this server.
func DeclaredFeatures(getNode func(context.Context, string) (*corev1.Node, error), server *version.Version) admission.Interface {
	features := nodedeclaredfeatures.DefaultFramework
	info := func(p *corev1.Pod) *nodedeclaredfeatures.PodInfo {
		return &nodedeclaredfeatures.PodInfo{Spec: &p.Spec, Status: &p.Status}
	}
	return Plugin[*corev1.Pod]{Resource: pods, Subresources: []string{"resize"}, Operations: onUpdate,
		Check: func(ctx context.Context, r Request[*corev1.Pod]) error {
			if r.Object.Spec.NodeName == "" || r.Object.Generation == r.Old.Generation {
				return nil
			}
			needed, err := features.InferForPodUpdate(info(r.Old), info(r.Object), server)
			if err != nil || needed.IsEmpty() {
				return forbid(r, err)
			}
			node, err := getNode(ctx, r.Object.Spec.NodeName)
			if err != nil {
				return forbid(r, err)
			}
			match, err := features.MatchNode(needed, node)
			if err == nil && !match.IsMatch {
				err = fmt.Errorf("pod update requires features %s which are not available on node %q", strings.Join(match.UnsatisfiedRequirements, ", "), node.Name)
			}
			return forbid(r, err)
		}}
}
