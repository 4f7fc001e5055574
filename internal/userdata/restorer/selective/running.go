package selective

import (
	"bytes"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	resourcev1 "k8s.io/api/resource/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	storagehelpers "k8s.io/component-helpers/storage/volume"

	"github.com/proa-project/proa/internal/cluster/state/control"
	"github.com/proa-project/proa/internal/kube/nodemeta"
	"github.com/proa-project/proa/internal/kube/pods"
	"github.com/proa-project/proa/internal/kube/stored"
)

// This file removes from the written objects what running processes had, and what others have taken since the backup.

// surroundings is the part of the cluster that restored objects compete for.
type surroundings struct {
	nodes   map[string]*v1.Node
	volumes map[string]*v1.PersistentVolume
	// balanced has the load balancers that are not restored, by their addresses.
	balanced map[string][]*v1.Service
	// savedTaints are those of the nodes in the backup. The pods have outlived them.
	savedTaints map[string][]v1.Taint
	// misfit returns the name of one of the pods that could not run on the node with the others, or "".
	misfit func(control.FitRequest) string
	// revokesTokens is set if the namespace has outlived its token Secrets. Deleting one is how its token is revoked.
	revokesTokens bool
	now           time.Time
}

// adapt changes the objects that are to be written or started.
func (c surroundings) adapt(p *plan) {
	c.placePods(p)
	for _, s := range p.steps {
		if !s.isWritten() && !isGated(s.live.Object) {
			continue
		}

		before := clone(s.Object)
		stored.Reset(s.Object)
		switch o := s.Object.(type) {
		case *v1.Pod:
			if !pods.IsTerminal(o) {
				metav1.SetMetaDataAnnotation(&o.ObjectMeta, pods.RestoredAnnotation, c.now.UTC().Format(time.RFC3339Nano))
				s.note(startsAgain)
			}
		case *v1.Service:
			if c.isBalancerTaken(o) {
				o.Status = v1.ServiceStatus{}
				s.note(losesBalancer)
			}
		case *v1.Secret:
			if o.Type == v1.SecretTypeServiceAccountToken && c.revokesTokens {
				delete(o.Data, v1.ServiceAccountTokenKey) // the server issues another
			}
		case *resourcev1.ResourceClaim:
			if o.Status.Allocation != nil {
				o.Status = resourcev1.ResourceClaimStatus{}
				o.Finalizers = slices.DeleteFunc(o.Finalizers, func(f string) bool { return f == resourcev1.Finalizer })
				s.note(losesDevices)
			}
		default:
			if !stored.IsCustom(o) && !equality.Semantic.DeepEqual(before, o) {
				s.note(isReset)
			}
		}
	}
}

// isBalancerTaken is necessary because the older of two Services wins an address. They share a node's, but not its ports.
func (c surroundings) isBalancerTaken(service *v1.Service) bool {
	sharesPort := func(other *v1.Service) bool {
		return slices.ContainsFunc(service.Spec.Ports, func(a v1.ServicePort) bool {
			return slices.ContainsFunc(other.Spec.Ports, func(b v1.ServicePort) bool { return a.Port == b.Port && a.Protocol == b.Protocol })
		})
	}
	return slices.ContainsFunc(service.Status.LoadBalancer.Ingress, func(in v1.LoadBalancerIngress) bool {
		others := c.balanced[in.IP]
		return slices.ContainsFunc(others, sharesPort) || len(others) > 0 && !c.isNodeAddress(in.IP)
	})
}

func (c surroundings) isNodeAddress(ip string) bool {
	for _, node := range c.nodes {
		for _, addr := range nodemeta.Addresses(node, v1.NodeInternalIP, v1.NodeExternalIP) {
			if addr.String() == ip {
				return true
			}
		}
	}
	return false
}

// placePods leaves to the scheduler the pods that cannot start on their nodes.
func (c surroundings) placePods(p *plan) {
	byNode := map[string][]*step{}
	for _, s := range p.steps {
		pod, isPod := s.Object.(*v1.Pod)
		isStarted := s.action == create || isGated(s.live.Object)
		switch {
		case !isPod || !isStarted || pod.Spec.NodeName == "" || !willRun(pod) || isPinned(pod):
		case c.canReturn(p, pod):
			byNode[pod.Spec.NodeName] = append(byNode[pod.Spec.NodeName], s)
		default:
			unbind(s)
		}
	}

	for node, steps := range byNode {
		request := control.FitRequest{Node: node}
		for _, s := range steps {
			request.Pods = append(request.Pods, c.trial(s.Object.(*v1.Pod)))
		}
		for len(steps) > 0 {
			misfit := c.misfit(request)
			i := slices.IndexFunc(steps, func(s *step) bool { return s.GetNamespace()+"/"+s.GetName() == misfit })
			if i < 0 {
				break
			}
			unbind(steps[i])
			steps = slices.Delete(steps, i, i+1)
			request.Pods = slices.Delete(request.Pods, i, i+1)
		}
	}
}

func willRun(pod *v1.Pod) bool { return !pods.IsTerminal(pod) && pod.DeletionTimestamp == nil }

// isPinned reports whether the pod's author has chosen its node. A binding has no field manager.
func isPinned(pod *v1.Pod) bool {
	return slices.ContainsFunc(pod.ManagedFields, func(entry metav1.ManagedFieldsEntry) bool {
		return entry.FieldsV1 != nil && bytes.Contains(entry.FieldsV1.GetRawBytes(), []byte(`"f:nodeName"`))
	})
}

func unbind(s *step) {
	s.Object.(*v1.Pod).Spec.NodeName = ""
	s.note(losesNode)
}

// canReturn reports whether a pod's node exists and has its volumes. Only the scheduler allocates devices.
func (c surroundings) canReturn(p *plan, pod *v1.Pod) bool {
	node := c.nodes[pod.Spec.NodeName]
	if node == nil || len(pod.Spec.ResourceClaims) > 0 || pod.Status.ExtendedResourceClaimStatus != nil {
		return false
	}
	for _, name := range pods.ClaimNames(pod) {
		volume := c.volumes[p.volumeOfClaim(name)]
		if volume == nil || storagehelpers.CheckNodeAffinity(volume, node.Labels) != nil {
			return false
		}
	}
	return true
}

// volumeOfClaim returns the name of the volume that a claim will have, or "".
func (p *plan) volumeOfClaim(name string) string {
	id := objectName{claimKind, name}
	claim := p.objects[id].Object
	if s := p.byName[id]; s != nil && s.action == create {
		claim = s.Object
	}
	if claim == nil {
		return ""
	}
	return claim.(*v1.PersistentVolumeClaim).Spec.VolumeName
}

// trial returns a pod for the scheduler's filters, without what depends on objects that are not written yet.
func (c surroundings) trial(pod *v1.Pod) *v1.Pod {
	trial := pod.DeepCopy()
	trial.ManagedFields = nil
	trial.Status = v1.PodStatus{}
	trial.Spec.NodeName = ""
	trial.Spec.Volumes = nil
	trial.Spec.TopologySpreadConstraints = nil
	if trial.Spec.Affinity != nil {
		trial.Spec.Affinity.PodAffinity = nil
	}
	for _, taint := range c.savedTaints[pod.Spec.NodeName] {
		trial.Spec.Tolerations = append(trial.Spec.Tolerations, v1.Toleration{Key: taint.Key, Operator: v1.TolerationOpExists})
	}
	return trial
}
