package admit

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	corev1 "k8s.io/api/core/v1"
	nodev1 "k8s.io/api/node/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apiserver/pkg/admission"
	"k8s.io/utils/ptr"
)

// RuntimeClass sets a pod's overhead, node selector and tolerations from its
// RuntimeClass. With emptyIsSet, as before 1.38, an empty overhead needs a class that has one.
func RuntimeClass(get func(ctx context.Context, name string) (*nodev1.RuntimeClass, error), emptyIsSet bool) admission.Interface {
	class := func(ctx context.Context, r Request[*corev1.Pod]) (*nodev1.RuntimeClass, error) {
		name := r.Object.Spec.RuntimeClassName
		if name == nil || *name == "" {
			return nil, nil
		}
		c, err := get(ctx, *name)
		if notFound(err) {
			return nil, admission.NewForbidden(r, fmt.Errorf("pod rejected: RuntimeClass %q not found", *name))
		}
		return c, err
	}
	return Plugin[*corev1.Pod]{Resource: pods, Operations: onCreate,
		Mutate: func(ctx context.Context, r Request[*corev1.Pod]) error {
			c, err := class(ctx, r)
			if err != nil || c == nil {
				return err
			}
			return forbid(r, applyRuntimeClass(r.Object, c))
		},
		Check: func(ctx context.Context, r Request[*corev1.Pod]) error {
			c, err := class(ctx, r)
			if err != nil {
				return err
			}
			overhead := r.Object.Spec.Overhead
			switch has := c != nil && c.Overhead != nil && (len(c.Overhead.PodFixed) > 0 || emptyIsSet); {
			case has && !equality.Semantic.DeepEqual(c.Overhead.PodFixed, overhead):
				return forbid(r, errOverhead)
			case !has && (len(overhead) > 0 || emptyIsSet && overhead != nil):
				return forbid(r, errors.New("pod rejected: Pod Overhead set without corresponding RuntimeClass defined Overhead"))
			}
			return nil
		}}
}

var errOverhead = errors.New("pod rejected: Pod's Overhead doesn't match RuntimeClass's defined Overhead")

func applyRuntimeClass(pod *corev1.Pod, c *nodev1.RuntimeClass) error {
	if c.Overhead != nil {
		if len(pod.Spec.Overhead) > 0 && !equality.Semantic.DeepEqual(c.Overhead.PodFixed, pod.Spec.Overhead) {
			return errOverhead
		}
		pod.Spec.Overhead = c.Overhead.PodFixed.DeepCopy()
	}
	if c.Scheduling == nil {
		return nil
	}
	for key, value := range c.Scheduling.NodeSelector {
		if have, ok := pod.Spec.NodeSelector[key]; ok && have != value {
			return fmt.Errorf("conflict: runtimeClass.scheduling.nodeSelector[%s] = %s; pod.spec.nodeSelector[%s] = %s", key, value, key, have)
		}
		if pod.Spec.NodeSelector == nil {
			pod.Spec.NodeSelector = map[string]string{}
		}
		pod.Spec.NodeSelector[key] = value
	}
	pod.Spec.Tolerations = withoutRedundant(slices.Concat(pod.Spec.Tolerations, c.Scheduling.Tolerations))
	return nil
}

// maxMergedTolerations bounds the work of withoutRedundant, which compares all pairs. A longer list is left as it is.
const maxMergedTolerations = 1000

// withoutRedundant drops the tolerations that another one covers. Of equal ones, it keeps the first.
func withoutRedundant(all []corev1.Toleration) (kept []corev1.Toleration) {
	if len(all) > maxMergedTolerations {
		return all
	}
	for _, t := range all {
		if !slices.ContainsFunc(kept, func(k corev1.Toleration) bool { return covers(k, t) }) {
			kept = append(slices.DeleteFunc(kept, func(k corev1.Toleration) bool { return covers(t, k) }), t)
		}
	}
	return kept
}

// covers reports whether wide tolerates every taint that t does, for at least as long.
func covers(wide, t corev1.Toleration) bool {
	if wide.MatchToleration(&t) && ptr.Equal(wide.TolerationSeconds, t.TolerationSeconds) {
		return true
	}
	keyAndValue := wide.Key == t.Key && wide.Value == t.Value && t.Operator == corev1.TolerationOpEqual
	if wide.Operator == corev1.TolerationOpExists {
		keyAndValue = wide.Key == t.Key || wide.Key == ""
	}
	return keyAndValue && (wide.Effect == "" || wide.Effect == t.Effect) &&
		ptr.Deref(wide.TolerationSeconds, math.MaxInt64) >= ptr.Deref(t.TolerationSeconds, math.MaxInt64)
}
