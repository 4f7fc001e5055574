package volumes

import (
	"slices"

	v1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	storagehelpers "k8s.io/component-helpers/storage/volume"

	"github.com/proa-project/proa/internal/scheduler"
)

// podVolumes implements scheduler.PodClaims.
type podVolumes struct {
	*Binder
	pod    *v1.Pod
	claims claims
	// inUse is true if another pod uses one of the claims with access mode ReadWriteOncePod.
	inUse   bool
	devices []device
	choices map[string]choice // what Filter found for the unbound claims, by node
}

var (
	_ scheduler.PodClaims    = (*podVolumes)(nil)
	_ scheduler.VolumeScorer = (*podVolumes)(nil)
)

// prepare computes what does not depend on the node.
func (n *podVolumes) prepare() error {
	pods, err := n.pods.Pods(n.pod.Namespace).List(labels.Everything())
	if err != nil {
		return err
	}
	alone := map[string]bool{}
	for _, b := range n.claims.bound {
		alone[b.claim.Name] = slices.Contains(b.claim.Spec.AccessModes, v1.ReadWriteOncePod)
		if d, is := deviceOf(b.claim, b.volume, nil); is {
			n.devices = append(n.devices, d)
		}
	}
	for _, l := range n.claims.unbound {
		alone[l.claim.Name] = slices.Contains(l.claim.Spec.AccessModes, v1.ReadWriteOncePod)
		if d, is := deviceOf(l.claim, nil, l.class); is {
			n.devices = append(n.devices, d)
		}
	}
	n.inUse = slices.ContainsFunc(pods, func(other *v1.Pod) bool { return n.usesOneOf(other, alone) })
	return nil
}

// usesOneOf reports whether a pod that has a node uses one of the exclusive claims.
func (n *podVolumes) usesOneOf(other *v1.Pod, alone map[string]bool) bool {
	if other.UID == n.pod.UID || other.Spec.NodeName == "" || other.Status.Phase == v1.PodSucceeded || other.Status.Phase == v1.PodFailed {
		return false
	}
	return slices.ContainsFunc(other.Spec.Volumes, func(vol v1.Volume) bool {
		return vol.PersistentVolumeClaim != nil && alone[vol.PersistentVolumeClaim.ClaimName]
	})
}

// Filter returns the reasons why the volumes are not available on a node.
func (n *podVolumes) Filter(node *v1.Node) []scheduler.Reason {
	if n.inUse {
		return []scheduler.Reason{reasonInUse}
	}
	if reasons := n.checkAttachLimits(node); len(reasons) > 0 {
		return reasons
	}
	chosen, reasons := n.claims.fit(node, n.storageCapacity())
	if len(reasons) == 0 && len(n.claims.unbound) > 0 {
		n.choices[node.Name] = chosen
	}
	return reasons
}

// ScoreVolumes prefers nodes with more storage than the claims need, by what Filter found there.
func (n *podVolumes) ScoreVolumes(node *v1.Node) int64 {
	return n.choices[node.Name].score()
}

// checkAttachLimits counts the node's devices only if one of its drivers has a limit.
func (n *podVolumes) checkAttachLimits(node *v1.Node) []scheduler.Reason {
	if len(n.devices) == 0 {
		return nil
	}
	csiNode, err := n.csiNodes.Get(node.Name)
	if err != nil {
		csiNode = nil
	}
	inUse := map[device]bool{}
	if hasLimit(csiNode) {
		inUse = n.devicesOn(node.Name)
	}
	return checkLimits(csiNode, n.devices, inUse, n.driver)
}

func hasLimit(node *storagev1.CSINode) bool {
	return node != nil && slices.ContainsFunc(node.Spec.Drivers, func(d storagev1.CSINodeDriver) bool { return d.Allocatable != nil && d.Allocatable.Count != nil })
}

// devicesOn returns the devices that the node's pods use, and those that are still attached.
func (n *podVolumes) devicesOn(node string) map[device]bool {
	attachments, err := n.attachments.List(labels.Everything())
	if err != nil {
		attachments = nil // reading from an informer's cache never fails
	}
	inUse := attachedTo(node, attachments, n.volumeNamed)
	pods, err := n.pods.List(labels.Everything())
	if err != nil {
		return inUse
	}
	for _, p := range pods {
		if p.Spec.NodeName != node || p.Status.Phase == v1.PodSucceeded || p.Status.Phase == v1.PodFailed {
			continue
		}
		for i := range p.Spec.Volumes {
			claim, _, err := n.claimOf(p, &p.Spec.Volumes[i])
			if err != nil || claim == nil {
				continue
			}
			if d, is := deviceOf(claim, n.volumeNamed(claim.Spec.VolumeName), nil); is {
				inUse[d] = true
			}
		}
	}
	return inUse
}

func (b *Binder) volumeNamed(name string) *v1.PersistentVolume {
	v, err := b.volumes.Get(name)
	if err != nil {
		return nil
	}
	return v
}

// Reserve assumes the volumes that the pod would get on the node.
func (n *podVolumes) Reserve(nodeName string) (scheduler.Reservation, error) {
	if len(n.claims.unbound) == 0 {
		return nil, nil
	}
	node, err := n.nodes.Get(nodeName)
	if err != nil {
		return nil, err
	}
	chosen, _ := n.claims.fit(node, n.storageCapacity())
	r := &reservation{Binder: n.Binder, node: node}
	for _, m := range chosen.match {
		volume, _, err := storagehelpers.GetBindVolumeToClaim(m.volume, m.claim)
		if err != nil {
			return nil, err
		}
		r.volumes, r.matched = append(r.volumes, volume), append(r.matched, m.claim)
	}
	for _, p := range chosen.provision {
		called := p.claim.DeepCopy()
		metav1.SetMetaDataAnnotation(&called.ObjectMeta, storagehelpers.AnnSelectedNode, nodeName)
		r.toProvision = append(r.toProvision, called)
	}
	r.assumedVolumes.Assume(r.volumes...)
	r.assumedClaims.Assume(r.toProvision...)
	return r, nil
}
