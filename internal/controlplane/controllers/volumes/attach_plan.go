package volumes

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
)

// forceDetachAfter is how long a volume must be unused before it is detached from a NotReady node, which cannot
// confirm the unmount.
const forceDetachAfter = 6 * time.Minute

// csiPrefix is the prefix of CSI volume names in Node status.
const csiPrefix = "kubernetes.io/csi/"

// wantedVolume is a volume that pods of a node need to have attached.
type wantedVolume struct {
	volume *v1.PersistentVolume
	pods   []*v1.Pod
}

// attachView is the state of one node that determines which volumes to attach and detach. The node field is nil if the Node
// was deleted.
type attachView struct {
	name        string
	node        *v1.Node
	wanted      map[string]wantedVolume // keyed by VolumeAttachment name
	attachments []*storagev1.VolumeAttachment
	volume      func(name string) *v1.PersistentVolume // nil if the volume does not exist
	now         time.Time
	// unusedSince is the previous decision's field of that name.
	unusedSince map[string]time.Time
}

// attachDecision lists the attach and detach actions for one node.
type attachDecision struct {
	attach   []*storagev1.VolumeAttachment
	detach   []*storagev1.VolumeAttachment
	rejected []wantedVolume // volumes that are exclusively attached to another node
	// unusedSince holds, by attachment name, when each volume that awaits its unmount lost its last pod.
	unusedSince map[string]time.Time
	// attached is the node's new status.volumesAttached.
	attached []v1.AttachedVolume
	// recheck is the requeue delay; 0 means no requeue.
	recheck time.Duration
}

// planAttachments decides which volumes to attach to a node and which to detach. The second argument lists the VolumeAttachments
// of every node.
func planAttachments(v attachView, all []*storagev1.VolumeAttachment) (d attachDecision) {
	d.unusedSince = map[string]time.Time{}
	have := map[string]*storagev1.VolumeAttachment{}
	for _, a := range v.attachments {
		have[a.Name] = a
	}
	for _, name := range slices.Sorted(maps.Keys(v.wanted)) {
		w := v.wanted[name]
		if v.node == nil || have[name] != nil {
			continue
		}
		if len(otherNodes(w.volume, v.name, all)) > 0 {
			d.rejected = append(d.rejected, w)
			continue
		}
		d.attach = append(d.attach, newAttachment(name, w.volume, v.name))
	}
	for _, a := range v.attachments {
		if _, wanted := v.wanted[a.Name]; wanted || a.DeletionTimestamp != nil || !ownNamePattern.MatchString(a.Name) {
			continue
		}
		since := cmp.Or(v.unusedSince[a.Name], v.now)
		if in := v.detachableIn(a, since); in > 0 {
			d.unusedSince[a.Name] = since
			d.recheck = min(cmp.Or(d.recheck, in), in)
			continue
		}
		d.detach = append(d.detach, a)
	}
	d.attached = v.attached(d.detach)
	return d
}

// attached returns the volumes that drivers have attached to the node, except for those that are being detached.
func (v attachView) attached(detach []*storagev1.VolumeAttachment) (list []v1.AttachedVolume) {
	for _, a := range v.attachments {
		if !a.Status.Attached || a.Spec.Source.PersistentVolumeName == nil || a.DeletionTimestamp != nil || !ownNamePattern.MatchString(a.Name) || slices.Contains(detach, a) {
			continue
		}
		if volume := v.volume(*a.Spec.Source.PersistentVolumeName); volume != nil && volume.Spec.CSI != nil {
			list = append(list, v1.AttachedVolume{Name: nameInNodeStatus(volume)})
		}
	}
	slices.SortFunc(list, func(a, b v1.AttachedVolume) int { return cmp.Compare(a.Name, b.Name) })
	return list
}

// detachableIn returns the time until a volume may be detached. It is 0 if the node has unmounted the volume or has the
// out-of-service taint, or if the Node was deleted: a host that still runs registers it again.
func (v attachView) detachableIn(a *storagev1.VolumeAttachment, unusedSince time.Time) time.Duration {
	switch node := v.node; {
	case node == nil || outOfService(node) || !slices.ContainsFunc(node.Status.VolumesInUse, v.nameMatcher(a)):
		return 0
	case isNodeReady(node):
		return forceDetachAfter // wait for the node to report the unmount
	}
	return max(0, forceDetachAfter-v.now.Sub(unusedSince))
}

func isNodeReady(n *v1.Node) bool {
	return slices.ContainsFunc(n.Status.Conditions, func(c v1.NodeCondition) bool { return c.Type == v1.NodeReady && c.Status == v1.ConditionTrue })
}

// nameMatcher returns a predicate that matches the name of the attachment's volume in Node status. If the
// PersistentVolume was deleted, the predicate matches any volume of the same driver.
func (v attachView) nameMatcher(a *storagev1.VolumeAttachment) func(v1.UniqueVolumeName) bool {
	if name := a.Spec.Source.PersistentVolumeName; name != nil {
		if volume := v.volume(*name); volume != nil && volume.Spec.CSI != nil {
			return func(n v1.UniqueVolumeName) bool { return n == nameInNodeStatus(volume) }
		}
	}
	return func(n v1.UniqueVolumeName) bool { return strings.HasPrefix(string(n), csiPrefix+a.Spec.Attacher+"^") }
}

func outOfService(n *v1.Node) bool {
	return slices.ContainsFunc(n.Spec.Taints, func(t v1.Taint) bool { return t.Key == v1.TaintNodeOutOfService })
}

// otherNodes returns the other nodes that hold a volume which does not support multi-attach. Several PersistentVolumes
// can have the same volume handle.
func otherNodes(volume *v1.PersistentVolume, node string, all []*storagev1.VolumeAttachment) (nodes []string) {
	if slices.Contains(volume.Spec.AccessModes, v1.ReadWriteMany) || slices.Contains(volume.Spec.AccessModes, v1.ReadOnlyMany) {
		return nil
	}
	for _, a := range all {
		if other := a.Spec.NodeName; other != node && (ptr.Deref(a.Spec.Source.PersistentVolumeName, "") == volume.Name || a.Name == attachmentName(volume, other)) {
			nodes = append(nodes, other)
		}
	}
	return nodes
}

// newAttachment returns the VolumeAttachment that asks the driver's external-attacher to attach a volume.
func newAttachment(name string, volume *v1.PersistentVolume, node string) *storagev1.VolumeAttachment {
	return &storagev1.VolumeAttachment{
		ObjectMeta: metav1.ObjectMeta{Name: name},
		Spec: storagev1.VolumeAttachmentSpec{
			Attacher: volume.Spec.CSI.Driver, NodeName: node,
			Source: storagev1.VolumeAttachmentSource{PersistentVolumeName: &volume.Name},
		},
	}
}

// attachmentName returns the name of a VolumeAttachment. The node agent computes the same name.
func attachmentName(volume *v1.PersistentVolume, node string) string {
	return fmt.Sprintf("csi-%x", sha256.Sum256([]byte(volume.Spec.CSI.VolumeHandle+volume.Spec.CSI.Driver+node)))
}

// ownNamePattern matches the names that attachmentName returns. Attachments with other names were created by other
// components, and are left alone.
var ownNamePattern = regexp.MustCompile(`^csi-[0-9a-f]{64}$`)

// nameInNodeStatus returns the unique name under which a volume appears in Node status.
func nameInNodeStatus(volume *v1.PersistentVolume) v1.UniqueVolumeName {
	return v1.UniqueVolumeName(csiPrefix + volume.Spec.CSI.Driver + "^" + volume.Spec.CSI.VolumeHandle)
}
