package claims

import (
	"errors"
	"fmt"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/kubernetes"
	corelisters "k8s.io/client-go/listers/core/v1"
	storagelisters "k8s.io/client-go/listers/storage/v1"
	"k8s.io/client-go/tools/cache"
	"k8s.io/component-helpers/storage/ephemeral"
	storagehelpers "k8s.io/component-helpers/storage/volume"
	"k8s.io/utils/ptr"

	"github.com/proa-project/proa/internal/controlplane/scheduler"
	"github.com/proa-project/proa/internal/kube/informer"
	"github.com/proa-project/proa/internal/kube/pods"
	"github.com/proa-project/proa/internal/kube/relocation"
)

// volumeBindTimeout is how long a pod waits for its volumes before it is rescheduled. The value is kube-scheduler's default.
const volumeBindTimeout = 10 * time.Minute

// VolumeBinder finds and binds volumes for the PersistentVolumeClaims of pods, using the shared informers. It implements
// scheduler.Claims.
type VolumeBinder struct {
	scheduler.ChangeNotifier // notified of changes to any storage object
	client                   kubernetes.Interface
	claims                   corelisters.PersistentVolumeClaimLister
	volumes                  corelisters.PersistentVolumeLister
	nodes                    corelisters.NodeLister
	classes                  storagelisters.StorageClassLister
	drivers                  storagelisters.CSIDriverLister
	csiNodes                 storagelisters.CSINodeLister
	attachmentsOf            func(node string) []*storagev1.VolumeAttachment
	capacity                 storageCapacity
	assumedVolumes           assumedObjects[*v1.PersistentVolume]
	assumedClaims            assumedObjects[*v1.PersistentVolumeClaim]
	caches                   []cache.DoneChecker
}

var _ scheduler.Claims = (*VolumeBinder)(nil)

// NewVolumeBinder returns a Binder. It registers event handlers, so it must be called before the informers start.
func NewVolumeBinder(client kubernetes.Interface, factory informer.Factory) (*VolumeBinder, error) {
	attachmentsOf, errAttachments := informer.Index(informer.VolumeAttachments(factory).Informer(), "node", func(a *storagev1.VolumeAttachment) []string { return []string{a.Spec.NodeName} })
	capacities, errCapacities := informer.SelectingIn(informer.CSIStorageCapacities(factory).Informer(), classOfCapacity, nodesOfCapacity)
	if err := errors.Join(errAttachments, errCapacities); err != nil {
		return nil, fmt.Errorf("scheduler's volumes: %w", err)
	}
	b := &VolumeBinder{
		client: client, claims: informer.PersistentVolumeClaims(factory).Lister(), volumes: informer.PersistentVolumes(factory).Lister(),
		nodes: informer.Nodes(factory).Lister(), classes: informer.StorageClasses(factory).Lister(), drivers: informer.CSIDrivers(factory).Lister(), csiNodes: informer.CSINodes(factory).Lister(),
		attachmentsOf: attachmentsOf,
	}
	b.capacity = storageCapacity{b.driver, capacities}
	for _, informer := range []cache.SharedIndexInformer{
		informer.PersistentVolumeClaims(factory).Informer(), informer.PersistentVolumes(factory).Informer(), informer.StorageClasses(factory).Informer(),
		informer.CSIDrivers(factory).Informer(), informer.CSINodes(factory).Informer(), informer.VolumeAttachments(factory).Informer(), informer.CSIStorageCapacities(factory).Informer(),
	} {
		b.caches = append(b.caches, informer.HasSyncedChecker())
		if _, err := informer.AddEventHandler(cache.ResourceEventHandlerFuncs{
			AddFunc: func(any) { b.Notify() }, UpdateFunc: func(any, any) { b.Notify() }, DeleteFunc: func(any) { b.Notify() },
		}); err != nil {
			return nil, fmt.Errorf("scheduler's volumes: %w", err)
		}
	}
	return b, nil
}

// Caches returns the storage informers. Until they have synced, nodes appear to have no attach or capacity limits.
func (b *VolumeBinder) Caches() []cache.DoneChecker { return b.caches }

// PodClaims returns the volume constraints of a pod, separating bound claims from unbound WaitForFirstConsumer claims.
func (b *VolumeBinder) PodClaims(pod *v1.Pod) (scheduler.PodClaims, string, error) {
	n := &podVolumes{VolumeBinder: b, choices: map[string]volumeChoice{}}
	immediate := false
	for i := range pod.Spec.Volumes {
		claim, allNodes, err := b.claimOf(pod, &pod.Spec.Volumes[i])
		if allNodes != "" || err != nil {
			return nil, allNodes, err
		}
		if claim == nil {
			continue
		}
		n.addLimited(claim)
		unbound, err := n.addClaim(claim)
		if err != nil {
			return nil, "", err
		}
		immediate = immediate || unbound
	}
	switch {
	case immediate:
		return nil, "pod has unbound immediate PersistentVolumeClaims", nil
	case len(n.claims.bound) == 0 && len(n.claims.unbound) == 0:
		return nil, "", nil
	}
	for _, b := range n.claims.bound {
		if b.volume == nil {
			return nil, fmt.Sprintf("persistentvolume %q not found", b.claim.Spec.VolumeName), nil
		}
		if relocation.Holder(b.volume) != "" {
			return nil, fmt.Sprintf("persistentvolumeclaim %q is being moved or restored", b.claim.Name), nil
		}
	}
	slices.SortStableFunc(n.claims.unbound, func(a, b unboundClaim) int {
		x, y := a.claim.Spec.Resources.Requests[v1.ResourceStorage], b.claim.Spec.Resources.Requests[v1.ResourceStorage]
		return x.Cmp(y)
	})
	return n, "", nil
}

// claimOf returns the PersistentVolumeClaim that vol refers to, or nil for other volume types. If the claim is missing
// or unusable, the string result explains why the pod is unschedulable on all nodes.
func (b *VolumeBinder) claimOf(pod *v1.Pod, vol *v1.Volume) (claim *v1.PersistentVolumeClaim, allNodes string, err error) {
	name := pods.ClaimName(pod, vol)
	if name == "" {
		return nil, "", nil
	}
	claim, err = b.claims.PersistentVolumeClaims(pod.Namespace).Get(name)
	switch {
	case apierrors.IsNotFound(err) && vol.Ephemeral != nil:
		return nil, fmt.Sprintf("waiting for ephemeral volume controller to create the persistentvolumeclaim %q", name), nil
	case apierrors.IsNotFound(err):
		return nil, fmt.Sprintf("persistentvolumeclaim %q not found", name), nil
	case err != nil:
		return nil, "", err
	case claim.Status.Phase == v1.ClaimLost:
		return nil, fmt.Sprintf("persistentvolumeclaim %q bound to non-existent persistentvolume %q", name, claim.Spec.VolumeName), nil
	case claim.DeletionTimestamp != nil:
		return nil, fmt.Sprintf("persistentvolumeclaim %q is being deleted", name), nil
	}
	if vol.Ephemeral != nil {
		if err := ephemeral.VolumeIsForPod(pod, claim); err != nil {
			return nil, err.Error(), nil
		}
	}
	return b.assumedClaims.Latest(claim), "", nil
}

// addClaim records a bound or WaitForFirstConsumer claim. It returns true for any other unbound claim, which the volume
// controller must bind before the pod can be scheduled.
func (n *podVolumes) addClaim(claim *v1.PersistentVolumeClaim) (immediate bool, err error) {
	if isFullyBound(claim) {
		volume, err := n.volumes.Get(claim.Spec.VolumeName)
		if err != nil && !apierrors.IsNotFound(err) {
			return false, err
		}
		if err != nil {
			volume = nil
		}
		n.claims.bound = append(n.claims.bound, boundClaim{claim, volume})
		return false, nil
	}
	name := storagehelpers.GetPersistentVolumeClaimClass(claim)
	class, err := n.classes.Get(name)
	if err != nil && !apierrors.IsNotFound(err) {
		return false, err
	}
	if err != nil || claim.Spec.VolumeName != "" ||
		ptr.Deref(class.VolumeBindingMode, storagev1.VolumeBindingImmediate) != storagev1.VolumeBindingWaitForFirstConsumer {
		return true, nil
	}
	free, err := n.volumesFor(claim, name)
	n.claims.unbound = append(n.claims.unbound, unboundClaim{claim, class, free})
	return false, err
}

func isFullyBound(claim *v1.PersistentVolumeClaim) bool {
	_, complete := claim.Annotations[storagehelpers.AnnBindCompleted]
	return complete && claim.Spec.VolumeName != ""
}

// volumesFor returns the volumes of a class that are not bound to another claim. Filter checks these
// candidates against every node.
func (b *VolumeBinder) volumesFor(claim *v1.PersistentVolumeClaim, class string) ([]*v1.PersistentVolume, error) {
	all, err := b.volumes.List(labels.Everything())
	if err != nil {
		return nil, err
	}
	var free []*v1.PersistentVolume
	for _, v := range all {
		if storagehelpers.GetPersistentVolumeClass(v) == class && (v.Spec.ClaimRef == nil || storagehelpers.IsVolumeBoundToClaim(v, claim)) {
			free = append(free, b.assumedVolumes.Latest(v))
		}
	}
	return free, nil
}

func (b *VolumeBinder) driver(name string) *storagev1.CSIDriver {
	d, _ := b.drivers.Get(name) // a lister returns nil with its error
	return d
}
