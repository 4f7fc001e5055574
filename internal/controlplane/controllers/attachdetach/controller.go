// Package attachdetach creates a VolumeAttachment for every CSI volume that the pods of a node need, and deletes
// it when no pod on the node uses the volume any more and the node has unmounted it.
package attachdetach

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	v1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	corelisters "k8s.io/client-go/listers/core/v1"
	storagelisters "k8s.io/client-go/listers/storage/v1"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/record"
	"k8s.io/utils/clock"

	"github.com/proa-project/proa/internal/controlplane/controllers/podclaims"
	"github.com/proa-project/proa/internal/controlplane/controllers/reconcile"
	"github.com/proa-project/proa/internal/kube/informer"
	"github.com/proa-project/proa/internal/kube/pods"
)

// Component names the source of the controller's events.
const Component = "attachdetach-controller"

// retryDelay is the requeue delay for a volume that could not be attached.
const retryDelay = 10 * time.Second

type controller struct {
	client      kubernetes.Interface
	podsOn      func(node string) []*v1.Pod
	index       cache.Indexer
	nodes       corelisters.NodeLister
	claims      corelisters.PersistentVolumeClaimLister
	volumes     corelisters.PersistentVolumeLister
	drivers     storagelisters.CSIDriverLister
	attachments storagelisters.VolumeAttachmentLister
	recorder    record.EventRecorder
	clock       clock.PassiveClock
	loop        *reconcile.Loop
}

// New returns a controller that watches pods with claims, nodes and attachments. Its keys are node names.
func New(client kubernetes.Interface, factory informer.Factory, recorder record.EventRecorder, clock clock.PassiveClock) (*reconcile.Loop, error) {
	podsOn, err := informer.PodsOfNodes(informer.Pods(factory).Informer())
	if err != nil {
		return nil, err
	}
	c := &controller{
		client: client, recorder: recorder, clock: clock, podsOn: podsOn, index: informer.Pods(factory).Informer().GetIndexer(), nodes: informer.Nodes(factory).Lister(),
		claims: informer.PersistentVolumeClaims(factory).Lister(), volumes: informer.PersistentVolumes(factory).Lister(),
		drivers: informer.CSIDrivers(factory).Lister(), attachments: informer.VolumeAttachments(factory).Lister(),
	}
	c.loop = reconcile.New("attachdetach", 1, c.reconcile)
	c.loop.WaitFor(informer.PersistentVolumes(factory).Informer())
	c.loop.WaitFor(informer.CSIDrivers(factory).Informer())
	return c.loop, errors.Join(
		podclaims.Index(informer.Pods(factory).Informer()),
		c.loop.WatchChanges(informer.Pods(factory).Informer(), podChanged),
		c.loop.Watch(informer.PersistentVolumeClaims(factory).Informer(), c.claimChanged),
		c.loop.WatchChanges(informer.Nodes(factory).Informer(), nodeChanged),
		c.loop.Watch(informer.VolumeAttachments(factory).Informer(), func(o any) []string { return []string{o.(*storagev1.VolumeAttachment).Spec.NodeName} }),
	)
}

// podChanged returns the node name when a pod that uses claims is created, scheduled, terminated or deleted.
func podChanged(old, current any) []string {
	before, had := old.(*v1.Pod)
	now, has := current.(*v1.Pod)
	p := now
	if !has {
		p = before
	}
	if p.Spec.NodeName == "" || len(podclaims.Keys(p)) == 0 {
		return nil
	}
	if had && has && before.Spec.NodeName == now.Spec.NodeName && podclaims.Ended(before) == podclaims.Ended(now) {
		return nil
	}
	return []string{p.Spec.NodeName}
}

// claimChanged returns the nodes of the pods that may be waiting for the claim.
func (c *controller) claimChanged(o any) (keys []string) {
	claim := o.(*v1.PersistentVolumeClaim)
	pods, err := podclaims.Using(c.index, claim.Namespace, claim.Name)
	if err != nil {
		return nil
	}
	for _, p := range pods {
		if p.Spec.NodeName != "" {
			keys = append(keys, p.Spec.NodeName)
		}
	}
	return keys
}

// nodeChanged returns the key of a node that was added or deleted, or whose volumesInUse or
// out-of-service taint changed.
func nodeChanged(old, current any) []string {
	before, had := old.(*v1.Node)
	now, has := current.(*v1.Node)
	if !has {
		return []string{before.Name}
	}
	if had && equality.Semantic.DeepEqual(before.Status.VolumesInUse, now.Status.VolumesInUse) && outOfService(before) == outOfService(now) {
		return nil
	}
	return []string{now.Name}
}

func (c *controller) reconcile(ctx context.Context, name string) error {
	all, err := c.attachments.List(labels.Everything())
	if err != nil {
		return err
	}
	v, err := c.newView(name, all)
	if err != nil {
		return err
	}
	d := plan(v, all)
	var failed []error
	for _, a := range d.attach {
		_, err := c.client.StorageV1().VolumeAttachments().Create(ctx, a, metav1.CreateOptions{})
		if err != nil && !apierrors.IsAlreadyExists(err) {
			failed = append(failed, fmt.Errorf("attach %s to %s: %w", *a.Spec.Source.PersistentVolumeName, name, err))
		}
	}
	for _, a := range d.detach {
		err := c.client.StorageV1().VolumeAttachments().Delete(ctx, a.Name, metav1.DeleteOptions{Preconditions: metav1.NewUIDPreconditions(string(a.UID))})
		if err != nil && !apierrors.IsNotFound(err) {
			failed = append(failed, fmt.Errorf("detach from %s: %w", name, err))
		}
	}
	for _, r := range d.rejected {
		d.recheck = retryDelay
		for _, p := range r.pods {
			c.recorder.Event(p, v1.EventTypeWarning, "FailedAttachVolume", r.message)
		}
	}
	if d.recheck > 0 {
		c.loop.AddAfter(name, d.recheck)
	}
	c.recordEvents(v)
	return errors.Join(append(failed, c.updateNodeStatus(ctx, v, d.attached))...)
}

// recordEvents records events about failed and successful attachments for the waiting pods.
func (c *controller) recordEvents(v view) {
	for _, a := range v.attachments {
		w, wanted := v.wanted[a.Name]
		if !wanted {
			continue
		}
		for _, p := range w.pods {
			switch {
			case p.Status.Phase != v1.PodPending:
			case a.Status.Attached:
				c.recorder.Eventf(p, v1.EventTypeNormal, "SuccessfulAttachVolume", "AttachVolume.Attach succeeded for volume %q ", w.volume.Name)
			case a.Status.AttachError != nil:
				c.recorder.Eventf(p, v1.EventTypeWarning, "FailedAttachVolume", "AttachVolume.Attach failed for volume %q : %s", w.volume.Name, a.Status.AttachError.Message)
			}
		}
	}
}

// updateNodeStatus writes status.volumesAttached of a node.
func (c *controller) updateNodeStatus(ctx context.Context, v view, attached []v1.AttachedVolume) error {
	if v.node == nil || equality.Semantic.DeepEqual(v.node.Status.VolumesAttached, attached) {
		return nil
	}
	patch, err := json.Marshal(map[string]any{"status": map[string]any{"volumesAttached": attached}})
	if err != nil {
		return err
	}
	_, err = c.client.CoreV1().Nodes().Patch(ctx, v.name, types.MergePatchType, patch, metav1.PatchOptions{}, "status")
	return err
}

// newView collects one node's state for the attach and detach decision.
func (c *controller) newView(name string, all []*storagev1.VolumeAttachment) (view, error) {
	v := view{name: name, wanted: map[string]wantedVolume{}, now: c.clock.Now(), volume: c.volumeNamed}
	node, err := c.nodes.Get(name)
	if err != nil && !apierrors.IsNotFound(err) {
		return v, err
	}
	if err == nil {
		v.node = node
	}
	for _, a := range all {
		if a.Spec.NodeName == name {
			v.attachments = append(v.attachments, a)
		}
	}
	for _, p := range c.podsOn(name) {
		if !podclaims.Ended(p) {
			c.addWanted(v.wanted, p)
		}
	}
	return v, nil
}

func (c *controller) volumeNamed(name string) *v1.PersistentVolume {
	v, err := c.volumes.Get(name)
	if err != nil {
		return nil
	}
	return v
}

// addWanted adds the pod's CSI volumes that require attachment to the wants map.
func (c *controller) addWanted(wants map[string]wantedVolume, p *v1.Pod) {
	for _, name := range pods.ClaimNames(p) {
		claim, err := c.claims.PersistentVolumeClaims(p.Namespace).Get(name)
		if err != nil || claim.Status.Phase != v1.ClaimBound {
			continue
		}
		volume := c.volumeNamed(claim.Spec.VolumeName)
		if volume == nil || volume.Spec.CSI == nil || volume.Spec.ClaimRef == nil || volume.Spec.ClaimRef.UID != claim.UID || !c.needsAttach(volume.Spec.CSI.Driver) {
			continue
		}
		w := wants[attachmentName(volume, p.Spec.NodeName)]
		w.volume, w.pods = volume, append(w.pods, p)
		wants[attachmentName(volume, p.Spec.NodeName)] = w
	}
}

// needsAttach reports whether a CSI driver requires attachment. It defaults to true if no CSIDriver
// object specifies it.
func (c *controller) needsAttach(driver string) bool {
	d, err := c.drivers.Get(driver)
	return err != nil || d.Spec.AttachRequired == nil || *d.Spec.AttachRequired
}
