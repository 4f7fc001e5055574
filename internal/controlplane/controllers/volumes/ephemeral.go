package volumes

import (
	"context"
	"errors"
	"fmt"
	"slices"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	listers "k8s.io/client-go/listers/core/v1"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/record"
	"k8s.io/component-helpers/storage/ephemeral"

	"github.com/proa-project/proa/internal/controlplane/controllers/reconcile"
	"github.com/proa-project/proa/internal/kube/informer"
)

// EphemeralComponent names the source of the controller's events.
const EphemeralComponent = "ephemeral_volume"

type ephemeralController struct {
	client   kubernetes.Interface
	pods     listers.PodLister
	index    cache.Indexer
	claims   listers.PersistentVolumeClaimLister
	recorder record.EventRecorder
}

// NewEphemeralController returns a controller that watches pods. It also watches claims, to recreate a claim that is deleted
// while its pod exists.
func NewEphemeralController(client kubernetes.Interface, factory informer.Factory, recorder record.EventRecorder) (*reconcile.Loop, error) {
	registerEphemeralMetrics()
	c := &ephemeralController{
		client: client, recorder: recorder, pods: informer.Pods(factory).Lister(), index: informer.Pods(factory).Informer().GetIndexer(),
		claims: informer.PersistentVolumeClaims(factory).Lister(),
	}
	loop := reconcile.New("ephemeralvolume", 2, reconcile.ForEach(func(namespace, name string) (*v1.Pod, error) { return c.pods.Pods(namespace).Get(name) }, c.reconcile))
	return loop, errors.Join(
		indexPodsByClaim(informer.Pods(factory).Informer()),
		loop.WatchChanges(informer.Pods(factory).Informer(), podChanged),
		loop.WatchChanges(informer.PersistentVolumeClaims(factory).Informer(), c.claimDeleted),
	)
}

func podChanged(old, current any) []string {
	p, ok := current.(*v1.Pod)
	if !ok || old != nil || !hasEphemeral(p) {
		return nil
	}
	return []string{reconcile.KeyOf(p)}
}

func hasEphemeral(p *v1.Pod) bool {
	return slices.ContainsFunc(p.Spec.Volumes, func(v v1.Volume) bool { return v.Ephemeral != nil })
}

func (c *ephemeralController) claimDeleted(old, current any) (keys []string) {
	claim, ok := old.(*v1.PersistentVolumeClaim)
	if !ok || current != nil {
		return nil
	}
	pods, err := podsUsing(c.index, claim.Namespace, claim.Name)
	if err != nil {
		return nil
	}
	for _, p := range pods {
		if hasEphemeral(p) {
			keys = append(keys, p.Namespace+"/"+p.Name)
		}
	}
	return keys
}

func (c *ephemeralController) reconcile(ctx context.Context, p *v1.Pod) error {
	if p.DeletionTimestamp != nil {
		return nil
	}
	for i := range p.Spec.Volumes {
		vol := &p.Spec.Volumes[i]
		if vol.Ephemeral == nil {
			continue
		}
		if err := c.ensureClaim(ctx, p, vol); err != nil {
			c.recorder.Eventf(p, v1.EventTypeWarning, "FailedBinding", "ephemeral volume %s: %v", vol.Name, err)
			return fmt.Errorf("pod %s, ephemeral volume %s: %w", reconcile.KeyOf(p), vol.Name, err)
		}
	}
	return nil
}

// ensureClaim creates the claim of a volume if it does not exist. An existing claim that does not belong to the
// pod is an error.
func (c *ephemeralController) ensureClaim(ctx context.Context, p *v1.Pod, vol *v1.Volume) error {
	want := ephemeralClaimOf(p, vol)
	have, err := c.claims.PersistentVolumeClaims(p.Namespace).Get(want.Name)
	if err == nil {
		return ephemeral.VolumeIsForPod(p, have)
	}
	if !apierrors.IsNotFound(err) {
		return err
	}
	ephemeralCreations.Inc()
	_, err = c.client.CoreV1().PersistentVolumeClaims(p.Namespace).Create(ctx, want, metav1.CreateOptions{})
	if apierrors.IsAlreadyExists(err) { // the cache is outdated
		if have, err = c.client.CoreV1().PersistentVolumeClaims(p.Namespace).Get(ctx, want.Name, metav1.GetOptions{}); err == nil {
			return ephemeral.VolumeIsForPod(p, have)
		}
	}
	if err != nil {
		ephemeralFailures.Inc()
		return fmt.Errorf("create PVC %s: %w", want.Name, err)
	}
	return nil
}

func ephemeralClaimOf(p *v1.Pod, vol *v1.Volume) *v1.PersistentVolumeClaim {
	template := vol.Ephemeral.VolumeClaimTemplate
	return &v1.PersistentVolumeClaim{
		ObjectMeta: metav1.ObjectMeta{
			Name: ephemeral.VolumeClaimName(p, vol), Namespace: p.Namespace, Labels: template.Labels, Annotations: template.Annotations,
			OwnerReferences: []metav1.OwnerReference{*metav1.NewControllerRef(p, v1.SchemeGroupVersion.WithKind("Pod"))},
		},
		Spec: template.Spec,
	}
}
