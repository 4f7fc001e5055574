package template

import (
	"maps"

	certificatesv1 "k8s.io/api/certificates/v1"
	v1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/kube/nodemeta"
	"github.com/proa-project/proa/internal/kube/pods"
	"github.com/proa-project/proa/internal/kube/stored"
	"github.com/proa-project/proa/internal/runtime/registry"
)

// adapt rewrites the copied objects for the cluster in l, on which nothing runs yet.
func adapt(all objects, kept nodes, l layout.Layout) {
	nodeOf := localVolumes(all)
	maps.DeleteFunc(all, func(_ string, o runtime.Object) bool { return stored.BelongsToHosts(o) || isDropped(o, kept) })
	for _, object := range all {
		switch o := object.(type) {
		case *v1.Node:
			for _, key := range append(nodemeta.PeerAnnotations(), nodemeta.SilentNodes, nodemeta.DiskFull) {
				delete(o.Annotations, key)
			}
		case *v1.Pod:
			resetPod(o, kept)
		case *v1.PersistentVolume:
			moveVolume(o, kept.storage(l, nodeOf[o]))
		default:
			stored.Reset(o)
		}
	}
}

func isDropped(object runtime.Object, kept nodes) bool {
	switch o := object.(type) {
	case *v1.Node:
		return !kept.has(o.Name)
	case *certificatesv1.ClusterTrustBundle: // has the template's CA; pods that project it wait for the copy's
		return o.Spec.SignerName == "kubernetes.io/kube-apiserver-serving"
	case *v1.ConfigMap:
		return registry.IsAnnouncement(o)
	case *v1.Service:
		return registry.GivesAccess(o.Namespace, o.Name)
	case *discoveryv1.EndpointSlice:
		return registry.GivesAccess(o.Namespace, o.Name)
	case *networkingv1.IPAddress:
		return o.Spec.ParentRef != nil && registry.GivesAccess(o.Spec.ParentRef.Namespace, o.Spec.ParentRef.Name)
	case *v1.Secret:
		return registry.GivesAccess(o.Namespace, o.Name)
	case *v1.Pod:
		owner := metav1.GetControllerOf(o)
		return o.DeletionTimestamp != nil || owner != nil && owner.Kind == "DaemonSet" && !kept.has(o.Spec.NodeName)
	}
	return false
}

// resetPod makes a pod start again in the copied cluster. A pod on a dropped node gets its nodeName cleared for
// rescheduling. It is not deleted, because creating a replacement may need a webhook that is not running yet.
func resetPod(pod *v1.Pod, kept nodes) {
	if !pods.IsTerminal(pod) && !kept.has(pod.Spec.NodeName) {
		pod.Spec.NodeName = ""
	}
	stored.Reset(pod)
}

// rekey gives the objects the copy's CA and tokens.
func rekey(all objects, keys stored.Keys) error {
	for _, object := range all {
		if _, err := keys.Apply(object); err != nil {
			return err
		}
	}
	return nil
}
