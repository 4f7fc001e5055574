package stored

import (
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	v1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	bootstrapapi "k8s.io/cluster-bootstrap/token/api"

	"github.com/proa-project/proa/internal/kube/pods"
)

// Reset removes from an object what a running process had. Otherwise clients would see stale readiness until the
// controllers catch up, and leader election would wait for a Lease to expire.
func Reset(object runtime.Object) {
	switch o := object.(type) {
	case *v1.Pod:
		resetPod(o)
	case *coordinationv1.Lease:
		o.Spec.HolderIdentity = nil
	case *appsv1.Deployment:
		o.Status.ReadyReplicas, o.Status.AvailableReplicas, o.Status.UnavailableReplicas = 0, 0, o.Status.Replicas
		o.Status.Conditions = slices.DeleteFunc(o.Status.Conditions, func(c appsv1.DeploymentCondition) bool {
			return c.Type == appsv1.DeploymentAvailable
		})
	case *appsv1.ReplicaSet:
		o.Status.ReadyReplicas, o.Status.AvailableReplicas = 0, 0
	case *appsv1.StatefulSet:
		o.Status.ReadyReplicas, o.Status.AvailableReplicas = 0, 0
	case *appsv1.DaemonSet:
		o.Status.NumberReady, o.Status.NumberAvailable = 0, 0
	case *v1.ReplicationController:
		o.Status.ReadyReplicas, o.Status.AvailableReplicas = 0, 0
	case *discoveryv1.EndpointSlice:
		o.Endpoints = slices.DeleteFunc(o.Endpoints, func(e discoveryv1.Endpoint) bool { return IsPod(e.TargetRef) })
	case *v1.Endpoints:
		o.Subsets = slices.DeleteFunc(o.Subsets, func(s v1.EndpointSubset) bool {
			return slices.ContainsFunc(slices.Concat(s.Addresses, s.NotReadyAddresses), func(a v1.EndpointAddress) bool {
				return IsPod(a.TargetRef)
			})
		})
	}
}

// IsPod reports whether the target of an endpoint is a pod. It accepts nil.
func IsPod(ref *v1.ObjectReference) bool { return ref != nil && ref.Kind == "Pod" }

// resetPod makes an unfinished pod Pending, so that it starts again. To have it scheduled again, clear its nodeName first.
func resetPod(pod *v1.Pod) {
	if pods.IsTerminal(pod) {
		return
	}
	old := pod.Status
	pod.Spec.EphemeralContainers = nil
	pod.Status = v1.PodStatus{
		Phase: v1.PodPending, QOSClass: old.QOSClass,
		ResourceClaimStatuses: old.ResourceClaimStatuses, ExtendedResourceClaimStatus: old.ExtendedResourceClaimStatus,
	}

	hasNode := pod.Spec.NodeName != ""
	if hasNode { // only the scheduler sets them, and it will not see this pod again
		pod.Status.ExtraNodeAllocatableResources = old.ExtraNodeAllocatableResources
	}
	for _, c := range old.Conditions {
		if c.Type == v1.PodScheduled && hasNode || slices.Contains(pod.Spec.ReadinessGates, v1.PodReadinessGate{ConditionType: c.Type}) {
			pod.Status.Conditions = append(pod.Status.Conditions, c)
		}
	}
}

// BelongsToHosts reports whether an object admits a host to the cluster, or is a node's report of itself. No copy or restore
// brings it back: deleting a join token is what revokes it, and nodes make the others again.
func BelongsToHosts(object runtime.Object) bool {
	switch o := object.(type) {
	case *coordinationv1.Lease:
		return o.Namespace == v1.NamespaceNodeLease
	case *v1.Pod:
		return metav1.HasAnnotation(o.ObjectMeta, v1.MirrorPodAnnotationKey)
	case *v1.Secret:
		// The keys for a new server belong to its join token.
		isForJoining := o.Namespace == metav1.NamespaceSystem && slices.ContainsFunc(o.OwnerReferences, isBootstrapToken)
		return o.Type == v1.SecretTypeBootstrapToken || isForJoining
	}
	return false
}

func isBootstrapToken(owner metav1.OwnerReference) bool {
	return owner.Kind == "Secret" && strings.HasPrefix(owner.Name, bootstrapapi.BootstrapTokenSecretPrefix)
}
