package volumes

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/kubernetes"
	corelisters "k8s.io/client-go/listers/core/v1"
	storagelisters "k8s.io/client-go/listers/storage/v1"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/record"
	"k8s.io/utils/clock"

	"github.com/proa-project/proa/internal/controlplane/controllers/reconcile"
	"github.com/proa-project/proa/internal/kube/informer"
	"github.com/proa-project/proa/internal/kube/pods"
)

// AttachDetachComponent names the source of the controller's events.
const AttachDetachComponent = "attachdetach-controller"

type attachController struct {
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

	// created keeps two nodes from getting the same volume before the cache shows the first attachment.
	created *reconcile.RecentWrites[*storagev1.VolumeAttachment]
	memory  map[string]attachMemory // by node name
	blocked sets.Set[string]        // nodes that wait for a volume to be detached elsewhere
}

// attachMemory is what one reconciliation of a node passes to the next.
type attachMemory struct {
	unusedSince map[string]time.Time
	reported    sets.Set[eventKey]
}

// detachedKey is queued when an attachment is gone. It is not the name of a node.
const detachedKey = "(detached)"

// NewAttachDetachController returns a controller that watches pods with claims, nodes and attachments. Its keys are node names.
func NewAttachDetachController(
	client kubernetes.Interface, factory informer.Factory, recorder record.EventRecorder, clock clock.PassiveClock,
) (*reconcile.Loop, error) {
	podsOn, err := informer.PodsOfNodes(informer.Pods(factory).Informer())
	if err != nil {
		return nil, err
	}
	c := &attachController{
		client: client, recorder: recorder, clock: clock, podsOn: podsOn, index: informer.Pods(factory).Informer().GetIndexer(), nodes: informer.Nodes(factory).Lister(),
		claims: informer.PersistentVolumeClaims(factory).Lister(), volumes: informer.PersistentVolumes(factory).Lister(),
		drivers: informer.CSIDrivers(factory).Lister(), attachments: informer.VolumeAttachments(factory).Lister(),
	}
	c.loop = reconcile.New("attachdetach", 1, c.reconcile)
	attachments := informer.VolumeAttachments(factory).Informer()
	c.created = reconcile.NewRecentWrites[*storagev1.VolumeAttachment](attachments.GetIndexer().LastStoreSyncResourceVersion, nil)
	c.memory, c.blocked = map[string]attachMemory{}, sets.New[string]()
	c.serveMetrics()
	return c.loop, errors.Join(
		indexPodsByClaim(informer.Pods(factory).Informer()),
		c.loop.WatchChanges(informer.Pods(factory).Informer(), podAttachmentsChanged),
		c.loop.Watch(informer.PersistentVolumeClaims(factory).Informer(), c.claimChanged),
		c.loop.WatchChanges(informer.Nodes(factory).Informer(), nodeChanged),
		c.loop.Watch(informer.PersistentVolumes(factory).Informer(), c.volumeChanged),
		c.loop.Watch(informer.CSIDrivers(factory).Informer(), func(any) []string { return informer.Nodes(factory).Informer().GetStore().ListKeys() }),
		c.loop.WatchChanges(attachments, attachmentChanged),
	)
}

func (c *attachController) reconcile(ctx context.Context, name string) error {
	if name == detachedKey {
		for node := range c.blocked {
			c.loop.Add(node)
		}
		return nil
	}
	all, err := c.created.List("", func() ([]*storagev1.VolumeAttachment, error) { return c.attachments.List(labels.Everything()) })
	if err != nil {
		return err
	}
	v := c.newView(name, all)
	d := planAttachments(v, all)
	c.remember(v, d, c.record(c.events(v, d, all), c.memory[name].reported))
	if d.recheck > 0 {
		c.loop.AddAfter(name, d.recheck)
	}
	// The node must stop using a volume before the driver detaches it.
	if err := c.updateNodeStatus(ctx, v, d.attached); err != nil {
		return err
	}
	if len(d.detach) > 0 && v.node != nil {
		if err := c.confirmVolumesInUse(ctx, v.node); err != nil {
			return err
		}
	}
	return c.act(ctx, v, d)
}

// confirmVolumesInUse returns an error if a node uses a volume that the cache does not show. Detaching a mounted volume
// can corrupt it.
func (c *attachController) confirmVolumesInUse(ctx context.Context, cached *v1.Node) error {
	live, err := c.client.CoreV1().Nodes().Get(ctx, cached.Name, metav1.GetOptions{})
	if err != nil {
		return err
	}
	for _, name := range live.Status.VolumesInUse {
		if !slices.Contains(cached.Status.VolumesInUse, name) {
			return fmt.Errorf("detach from %s: the node has just started to use %s", live.Name, name)
		}
	}
	return nil
}

func (c *attachController) remember(v attachView, d attachDecision, reported sets.Set[eventKey]) {
	if c.memory[v.name] = (attachMemory{d.unusedSince, reported}); len(v.attachments)+len(v.wanted) == 0 {
		delete(c.memory, v.name)
	}
	if c.blocked.Delete(v.name); len(d.rejected) > 0 {
		c.blocked.Insert(v.name)
	}
}

func (c *attachController) act(ctx context.Context, v attachView, d attachDecision) error {
	var failed []error
	for _, a := range d.attach {
		created, err := c.client.StorageV1().VolumeAttachments().Create(ctx, a, metav1.CreateOptions{})
		if err == nil {
			c.created.Created("", created)
		} else if !apierrors.IsAlreadyExists(err) {
			failed = append(failed, fmt.Errorf("attach %s to %s: %w", *a.Spec.Source.PersistentVolumeName, a.Spec.NodeName, err))
		}
	}
	for _, a := range d.detach {
		err := c.client.StorageV1().VolumeAttachments().Delete(ctx, a.Name, metav1.DeleteOptions{Preconditions: metav1.NewUIDPreconditions(string(a.UID))})
		if err == nil {
			recordDetach(v, a)
		} else if !apierrors.IsNotFound(err) {
			failed = append(failed, fmt.Errorf("detach from %s: %w", a.Spec.NodeName, err))
		}
	}
	return errors.Join(failed...)
}

// updateNodeStatus writes status.volumesAttached of a node.
func (c *attachController) updateNodeStatus(ctx context.Context, v attachView, attached []v1.AttachedVolume) error {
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
func (c *attachController) newView(name string, all []*storagev1.VolumeAttachment) attachView {
	m := c.memory[name]
	v := attachView{
		name: name, wanted: c.wantedOn(name), now: c.clock.Now(), volume: c.volumeNamed, unusedSince: m.unusedSince,
	}
	if node, err := c.nodes.Get(name); err == nil {
		v.node = node
	}
	for _, a := range all {
		if a.Spec.NodeName == name {
			v.attachments = append(v.attachments, a)
		}
	}
	return v
}

func (c *attachController) wantedOn(node string) map[string]wantedVolume {
	wanted := map[string]wantedVolume{}
	for _, p := range c.podsOn(node) {
		if !podEnded(p) {
			c.addWanted(wanted, p)
		}
	}
	return wanted
}

func (c *attachController) volumeNamed(name string) *v1.PersistentVolume {
	v, _ := c.volumes.Get(name) // a lister returns nil with its error
	return v
}

// addWanted adds the pod's CSI volumes that require attachment to the wants map.
func (c *attachController) addWanted(wants map[string]wantedVolume, p *v1.Pod) {
	for i := range p.Spec.Volumes {
		volume := c.boundVolume(p, &p.Spec.Volumes[i])
		if volume == nil || volume.Spec.CSI == nil || !c.needsAttach(volume.Spec.CSI.Driver) {
			continue
		}
		w := wants[attachmentName(volume, p.Spec.NodeName)]
		w.volume, w.pods = volume, append(w.pods, p)
		wants[attachmentName(volume, p.Spec.NodeName)] = w
	}
}

// boundVolume returns the PersistentVolume behind a pod's volume, or nil if that is not a bound claim.
func (c *attachController) boundVolume(p *v1.Pod, source *v1.Volume) *v1.PersistentVolume {
	name := pods.ClaimName(p, source)
	if name == "" {
		return nil
	}
	claim, err := c.claims.PersistentVolumeClaims(p.Namespace).Get(name)
	if err != nil || claim.Status.Phase != v1.ClaimBound || source.Ephemeral != nil && !metav1.IsControlledBy(claim, p) {
		return nil
	}
	volume := c.volumeNamed(claim.Spec.VolumeName)
	if volume == nil || volume.Spec.ClaimRef == nil || volume.Spec.ClaimRef.UID != claim.UID {
		return nil
	}
	return volume
}

// needsAttach reports whether a CSI driver requires attachment. It defaults to true if no CSIDriver
// object specifies it.
func (c *attachController) needsAttach(driver string) bool {
	d, err := c.drivers.Get(driver)
	return err != nil || d.Spec.AttachRequired == nil || *d.Spec.AttachRequired
}
