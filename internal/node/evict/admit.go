package evict

import (
	"fmt"
	"slices"

	v1 "k8s.io/api/core/v1"
	schedulinghelper "k8s.io/component-helpers/scheduling/corev1"
	"k8s.io/klog/v2"

	"github.com/proa-project/proa/internal/kube/pods"
	"github.com/proa-project/proa/internal/node/podlife"
)

// Reason is the status reason of evicted and rejected pods.
const Reason = "Evicted"

// RejectionReason returns why a node under pressure does not admit a pod, or "" if it does. Under memory pressure alone, it
// admits pods that are not BestEffort or that tolerate the memory-pressure taint.
func RejectionReason(pressure map[v1.NodeConditionType]bool, pod *v1.Pod) string {
	var conditions []v1.NodeConditionType
	for c, on := range pressure {
		if on {
			conditions = append(conditions, c)
		}
	}
	if len(conditions) == 0 || podlife.IsCritical(pod) {
		return ""
	}
	slices.Sort(conditions)
	if slices.Equal(conditions, []v1.NodeConditionType{v1.NodeMemoryPressure}) {
		taint := v1.Taint{Key: v1.TaintNodeMemoryPressure, Effect: v1.TaintEffectNoSchedule}
		if pods.QOSClass(pod) != v1.PodQOSBestEffort || schedulinghelper.TolerationsTolerateTaint(klog.Background(), pod.Spec.Tolerations, &taint, false) {
			return ""
		}
	}
	return fmt.Sprintf("The node had condition: %v. ", conditions)
}
