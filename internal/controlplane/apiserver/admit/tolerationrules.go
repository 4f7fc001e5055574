package admit

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/apiserver/pkg/admission"

	"github.com/proa-project/proa/internal/controlplane/apiserver/core/podspec"
	"github.com/proa-project/proa/internal/kube/configfile"
	kubepods "github.com/proa-project/proa/internal/kube/pods"
)

// TolerationRules configures PodTolerationRestriction for namespaces without its annotations.
type TolerationRules struct {
	metav1.TypeMeta `json:",inline"`
	Default         []corev1.Toleration `json:"default"`
	Whitelist       []corev1.Toleration `json:"whitelist"`
}

func parseTolerationRules(data []byte) (c TolerationRules, err error) {
	if err := configfile.DecodeKind(data, &c, "Configuration", "podtolerationrestriction.admission.k8s.io/v1alpha1"); err != nil {
		return c, err
	}
	return c, append(podspec.ValidateTolerations(c.Default, field.NewPath("default")), podspec.ValidateTolerations(c.Whitelist, field.NewPath("whitelist"))...).ToAggregate()
}

type tolerationRestriction struct {
	TolerationRules
	namespace namespaceGetter
}

// PodTolerationRestriction adds the namespace's default tolerations to a pod, and rejects those that it does not allow.
func PodTolerationRestriction(rules TolerationRules, namespace namespaceGetter) admission.Interface {
	t := tolerationRestriction{rules, namespace}
	return Plugin[*corev1.Pod]{Resource: pods, Operations: onWrite, Mutate: t.mutate, Check: t.check}
}

func (t tolerationRestriction) mutate(ctx context.Context, r Request[*corev1.Pod]) (err error) {
	var added []corev1.Toleration
	if r.GetOperation() == admission.Create {
		if added, _, err = t.lookup(ctx, r.GetNamespace(), "defaultTolerations", t.Default); err != nil {
			return err
		}
	}
	if kubepods.QOSClass(r.Object) != corev1.PodQOSBestEffort {
		added = append(added, noScheduleToleration(corev1.TaintNodeMemoryPressure))
	}
	if len(added) > 0 {
		r.Object.Spec.Tolerations = withoutRedundant(slices.Concat(r.Object.Spec.Tolerations, added))
	}
	return t.check(ctx, r)
}

func (t tolerationRestriction) check(ctx context.Context, r Request[*corev1.Pod]) error {
	if len(r.Object.Spec.Tolerations) == 0 {
		return nil
	}
	allowed, scope, err := t.lookup(ctx, r.GetNamespace(), "tolerationsWhitelist", t.Whitelist)
	if err != nil || len(allowed) == 0 {
		return err
	}
	for _, own := range r.Object.Spec.Tolerations {
		if !slices.ContainsFunc(allowed, func(a corev1.Toleration) bool { return covers(a, own) }) {
			return fmt.Errorf("pod tolerations (possibly merged with namespace default tolerations) conflict with its %s whitelist", scope)
		}
	}
	return nil
}

// lookup returns the tolerations in a namespace's annotation, or else a copy of the cluster's, and which of the two it used.
func (t tolerationRestriction) lookup(ctx context.Context, namespace, key string, cluster []corev1.Toleration) (list []corev1.Toleration, scope string, err error) {
	ns, err := t.namespace(ctx, namespace)
	if err != nil {
		return nil, "", err
	}
	text, ok := ns.Annotations["scheduler.alpha.kubernetes.io/"+key]
	if !ok {
		for i := range cluster {
			list = append(list, *cluster[i].DeepCopy())
		}
		return list, "cluster", nil
	}
	if text != "" {
		err = json.Unmarshal([]byte(text), &list)
	}
	return list, "namespace", err
}
