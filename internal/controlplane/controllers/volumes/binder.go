package volumes

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	v1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/kubernetes"
	appslisters "k8s.io/client-go/listers/apps/v1"
	corelisters "k8s.io/client-go/listers/core/v1"
	storagelisters "k8s.io/client-go/listers/storage/v1"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/record"
	storagehelpers "k8s.io/component-helpers/storage/volume"

	"github.com/proa-project/proa/internal/controlplane/controllers/reconcile"
	"github.com/proa-project/proa/internal/kube/informer"
	"github.com/proa-project/proa/internal/kube/localpath"
	"github.com/proa-project/proa/internal/kube/storageclass"
)

// BinderComponent names the source of the controller's events.
const BinderComponent = "persistentvolume-controller"

// These prefixes mark the queue keys of volumes and provisioners. All other keys identify claims.
const (
	volumePrefix      = "volume|"
	provisionerPrefix = "provisioner|"
)

// binderRetryDelay is the requeue delay for a pending claim. Each retry re-records the event that explains why the claim is
// pending, so that the event does not expire.
const binderRetryDelay = 15 * time.Minute

// binderRecheckDelay is kube-controller-manager's resync period for claims and volumes.
const binderRecheckDelay = 15 * time.Second

type binder struct {
	client      kubernetes.Interface
	claims      corelisters.PersistentVolumeClaimLister
	volumes     corelisters.PersistentVolumeLister
	classes     storagelisters.StorageClassLister
	nodes       corelisters.NodeLister
	pods        cache.Indexer
	index       binderIndexes
	recorder    record.EventRecorder
	loop        *reconcile.Loop
	recycler    recycler
	deployments appslisters.DeploymentLister // nil unless the built-in provisioner may replace Rancher's
	// newRecyclers passes each created recycler pod to followRecyclers.
	newRecyclers chan recyclerRun
	// These overlay the controller's own latest writes on the informer caches.
	latestClaims  reconcile.LastWritten[*v1.PersistentVolumeClaim]
	latestVolumes reconcile.LastWritten[*v1.PersistentVolume]

	operations map[string]operation // by queue key
	stranded   sync.Map             // the deleted *v1.Node, by the key of each claim that is to be held; see nodeChanged
}

// NewBinder returns a controller that watches claims, volumes, storage classes and the pods that wait for claims. It runs a
// single worker, because concurrent workers could choose the same volume for different claims. With rancher, the built-in
// provisioner gets the claims for localpath.RancherProvisioner while the cluster lacks that.
func NewBinder(
	client kubernetes.Interface, factory informer.Factory, recorder record.EventRecorder, rancher bool,
) (*reconcile.Loop, error) {
	c := &binder{
		client: client, recorder: recorder, claims: informer.PersistentVolumeClaims(factory).Lister(), volumes: informer.PersistentVolumes(factory).Lister(),
		classes: informer.StorageClasses(factory).Lister(), pods: informer.Pods(factory).Informer().GetIndexer(), operations: map[string]operation{},
		nodes: informer.Nodes(factory).Lister(),
	}
	if rancher {
		c.deployments = informer.Deployments(factory).Lister()
	}
	if err := errors.Join(indexPodsByClaim(informer.Pods(factory).Informer()),
		c.index.register(informer.PersistentVolumeClaims(factory).Informer(), informer.PersistentVolumes(factory).Informer())); err != nil {
		return nil, err
	}
	var loop *reconcile.Loop
	loop = reconcile.New("persistentvolume", 1, func(ctx context.Context, key string) error {
		next, pending, err := c.reconcile(ctx, key)
		for _, k := range next {
			loop.Add(k)
		}
		if pending {
			loop.AddAfter(key, binderRetryDelay)
		}
		return err
	})
	c.loop, c.recycler = loop, recycler{pods: client.CoreV1().Pods(metav1.NamespaceDefault), started: map[string]recycling{}}
	c.newRecyclers = make(chan recyclerRun)
	loop.RunAlongside(c.followRecyclers)
	c.serveMetrics(loop)
	return loop, errors.Join(
		loop.Watch(informer.PersistentVolumeClaims(factory).Informer(), c.claimChanged),
		loop.Watch(informer.PersistentVolumes(factory).Informer(), c.volumeChanged),
		loop.Watch(informer.StorageClasses(factory).Informer(), c.classChanged),
		loop.WatchChanges(informer.StorageClasses(factory).Informer(), provisionerChanged),
		loop.WatchChanges(informer.Pods(factory).Informer(), c.podChanged),
		loop.WatchChanges(informer.Nodes(factory).Informer(), c.nodeChanged),
		loop.WatchChanges(informer.PersistentVolumeClaims(factory).Informer(), c.forgetDeleted),
		loop.WatchChanges(informer.PersistentVolumes(factory).Informer(), c.forgetDeleted),
	)
}

// forgetDeleted discards the last written version of a deleted claim or volume. It returns no keys.
func (c *binder) forgetDeleted(old, current any) []string {
	if current == nil {
		uid := old.(metav1.Object).GetUID()
		c.latestClaims.Forget(uid)
		c.latestVolumes.Forget(uid)
	}
	return nil
}

// claimChanged returns the keys of a claim and of the volumes that refer to it.
func (c *binder) claimChanged(o any) []string {
	claim := o.(*v1.PersistentVolumeClaim)
	key := reconcile.KeyOf(claim)
	return append(c.index.volumesOf(key), key)
}

// volumeChanged returns the keys of a volume, of the claims that refer to it, and of the pending claims
// that it might satisfy.
func (c *binder) volumeChanged(o any) []string {
	volume := o.(*v1.PersistentVolume)
	keys := append(c.index.claimsOf(volume.Name), volumePrefix+volume.Name)
	keys = append(keys, namedClaim(volume)...) // a reserved volume may be of any class
	if volume.Status.Phase == v1.VolumeAvailable {
		keys = append(keys, c.index.pending(storagehelpers.GetPersistentVolumeClass(volume))...)
	}
	return keys
}

// classChanged returns the claims that wait for the class, or for a default class.
func (c *binder) classChanged(o any) []string {
	class := o.(*storagev1.StorageClass)
	keys := c.index.pending(class.Name)
	if storageclass.IsDefault(class) {
		keys = append(keys, c.index.pending("")...)
	}
	return keys
}

// podChanged returns the key of a recycler pod's volume. If a new pod is still unscheduled after binderRecheckDelay, its claims
// report that they wait for it.
func (c *binder) podChanged(old, current any) []string {
	p := cmp.Or(current, old).(*v1.Pod)
	if old == nil && p.Spec.NodeName == "" {
		for _, key := range claimKeysOf(p) {
			c.loop.AddAfter(key, binderRecheckDelay)
		}
	}
	if volume, ok := strings.CutPrefix(p.Name, recyclerPrefix); ok && p.Namespace == metav1.NamespaceDefault {
		return []string{volumePrefix + volume}
	}
	return nil
}

func (c *binder) reconcile(ctx context.Context, key string) (next []string, pending bool, err error) {
	if name, is := strings.CutPrefix(key, volumePrefix); is {
		next, err = c.reconcileVolume(ctx, name)
		return next, false, err
	}
	if name, is := strings.CutPrefix(key, provisionerPrefix); is {
		c.pruneSeries(name)
		return nil, false, nil
	}
	pending, err = c.reconcileClaim(ctx, key)
	return nil, pending, err
}

func (c *binder) reconcileClaim(ctx context.Context, key string) (pending bool, err error) {
	namespace, name, err := cache.SplitMetaNamespaceKey(key)
	if err != nil {
		return false, err
	}
	claim, err := c.claims.PersistentVolumeClaims(namespace).Get(name)
	if apierrors.IsNotFound(err) {
		delete(c.operations, key)
		c.stranded.Delete(key)
		return false, nil
	}
	if err != nil {
		return false, err
	}
	claim = c.latestClaims.Newest(claim)
	view, err := c.newClaimView(claim)
	if err != nil {
		return false, err
	}
	deleted, _ := c.stranded.Load(key)
	view.deletedNode, _ = deleted.(*v1.Node)
	o, err := planClaim(view)
	if err != nil {
		return false, err
	}
	volume := view.volume
	if o.volume != nil {
		volume = find(view.volumes, o.volume.Name)
	}
	if err = c.write(ctx, volume, claim, o); err == nil {
		c.stranded.CompareAndDelete(key, deleted)
	}
	c.measureClaim(claim, o, err)
	return o.claim != nil && o.claim.Status.Phase == v1.ClaimPending, err
}

func (c *binder) reconcileVolume(ctx context.Context, name string) (next []string, err error) {
	volume, err := c.volumes.Get(name)
	if apierrors.IsNotFound(err) {
		c.finishOperation(volumePrefix + name)
		return nil, c.recycler.stop(ctx, name)
	}
	if err != nil {
		return nil, err
	}
	volume = c.latestVolumes.Newest(volume)
	claim, err := c.claimOf(ctx, volume)
	if err != nil {
		return nil, err
	}
	o := planVolume(volume, claim)
	if o.recycle {
		return nil, c.recycle(ctx, volume)
	}
	if err := c.recycler.stop(ctx, name); err != nil { // for example, the reclaim policy has changed
		return nil, err
	}
	if err = c.write(ctx, volume, claim, o); err == nil {
		c.measureVolume(volume, o)
	}
	return o.next, err
}

// candidatesFor returns the volume in the claim's spec.volumeName, or all volumes if that field is empty.
func (c *binder) candidatesFor(claim *v1.PersistentVolumeClaim) ([]*v1.PersistentVolume, error) {
	if claim.Spec.VolumeName == "" {
		return c.volumes.List(labels.Everything())
	}
	volume, err := c.volumes.Get(claim.Spec.VolumeName)
	if apierrors.IsNotFound(err) {
		return nil, nil
	}
	return []*v1.PersistentVolume{volume}, err
}

// newClaimView collects the state that planClaim needs.
func (c *binder) newClaimView(claim *v1.PersistentVolumeClaim) (claimView, error) {
	view := claimView{claim: claim}
	volumes, err := c.candidatesFor(claim)
	if err != nil {
		return view, err
	}
	for _, v := range volumes {
		view.volumes = append(view.volumes, c.latestVolumes.Newest(v))
	}
	view.volume = find(view.volumes, claim.Spec.VolumeName)
	classes, err := c.classes.List(labels.Everything())
	if err != nil {
		return view, err
	}
	name := storagehelpers.GetPersistentVolumeClaimClass(claim)
	for _, class := range classes {
		if class.Name == name {
			view.class = class
		}
	}
	if view.class != nil && view.class.Provisioner == localpath.RancherProvisioner && c.deployments != nil && claim.Spec.VolumeName == "" {
		deployments, err := c.deployments.List(labels.Everything())
		if err != nil {
			return view, err
		}
		view.rancher = !slices.ContainsFunc(deployments, runsRanchersProvisioner)
	}
	if d := storageclass.Default(classes); d != nil {
		view.defaultClass = d.Name
	}
	pods, err := podsUsing(c.pods, claim.Namespace, claim.Name)
	for _, p := range pods {
		if p.Spec.NodeName == "" && !podEnded(p) {
			view.waiting = append(view.waiting, p.Name)
		}
	}
	slices.Sort(view.waiting)
	return view, err
}

func find(volumes []*v1.PersistentVolume, name string) *v1.PersistentVolume {
	i := slices.IndexFunc(volumes, func(v *v1.PersistentVolume) bool { return v.Name == name })
	if i < 0 {
		return nil
	}
	return volumes[i]
}

// claimOf returns the claim in a volume's claimRef, or nil if it does not exist. A cache miss is confirmed with the API
// server, because the claim cache may lag and releasing a volume can delete its data.
func (c *binder) claimOf(ctx context.Context, volume *v1.PersistentVolume) (*v1.PersistentVolumeClaim, error) {
	ref := volume.Spec.ClaimRef
	if ref == nil || ref.UID == "" {
		return nil, nil
	}
	claim, err := c.claims.PersistentVolumeClaims(ref.Namespace).Get(ref.Name)
	if err == nil && claim.UID == ref.UID {
		return c.latestClaims.Newest(claim), nil
	}
	claim, err = c.client.CoreV1().PersistentVolumeClaims(ref.Namespace).Get(ctx, ref.Name, metav1.GetOptions{})
	switch {
	case apierrors.IsNotFound(err) || err == nil && claim.UID != ref.UID:
		return nil, nil
	case err != nil:
		return nil, err
	}
	return claim, nil
}
