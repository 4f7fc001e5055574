package volumes

import (
	"context"
	"errors"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	listers "k8s.io/client-go/listers/core/v1"
	"k8s.io/client-go/tools/cache"
	"k8s.io/component-helpers/storage/ephemeral"
	"k8s.io/utils/clock"

	"github.com/proa-project/proa/internal/controlplane/controllers/reconcile"
	"github.com/proa-project/proa/internal/kube/apierr"
	"github.com/proa-project/proa/internal/kube/informer"
	"github.com/proa-project/proa/internal/kube/pods"
)

// Admission adds these finalizers to every new object.
const (
	claimFinalizer  = "kubernetes.io/pvc-protection"
	volumeFinalizer = "kubernetes.io/pv-protection"
	classFinalizer  = "kubernetes.io/vac-protection"
)

type claimProtector struct {
	client kubernetes.Interface
	claims listers.PersistentVolumeClaimLister
	pods   cache.Indexer
	clock  clock.PassiveClock
}

// NewClaimProtection returns a controller that watches claims and the pods that use them.
func NewClaimProtection(client kubernetes.Interface, factory informer.Factory, clock clock.PassiveClock) (*reconcile.Loop, error) {
	c := &claimProtector{
		client: client, claims: informer.PersistentVolumeClaims(factory).Lister(),
		pods: informer.Pods(factory).Informer().GetIndexer(), clock: clock,
	}
	loop := reconcile.New("pvcprotection", 2, reconcile.ForEach(func(namespace, name string) (*v1.PersistentVolumeClaim, error) {
		return c.claims.PersistentVolumeClaims(namespace).Get(name)
	}, c.reconcile))
	return loop, errors.Join(
		indexPodsByClaim(informer.Pods(factory).Informer()),
		loop.Watch(informer.PersistentVolumeClaims(factory).Informer(), nil),
		loop.WatchChanges(informer.Pods(factory).Informer(), podUseChanged),
	)
}

// podUseChanged returns the keys of a pod's claims when the pod is created, scheduled, terminated or deleted.
func podUseChanged(old, current any) []string {
	before, had := old.(*v1.Pod)
	now, has := current.(*v1.Pod)
	switch {
	case had && has && before.Spec.NodeName == now.Spec.NodeName && podEnded(before) == podEnded(now) && isShutDown(before) == isShutDown(now):
		return nil
	case has:
		return claimKeysOf(now)
	default:
		return claimKeysOf(before)
	}
}

func (c *claimProtector) reconcile(ctx context.Context, claim *v1.PersistentVolumeClaim) error {
	if claim.DeletionTimestamp != nil {
		return c.release(ctx, claim)
	}
	if !slices.Contains(claim.Finalizers, claimFinalizer) {
		protected := claim.DeepCopy()
		protected.Finalizers = append(protected.Finalizers, claimFinalizer)
		_, err := c.client.CoreV1().PersistentVolumeClaims(claim.Namespace).Update(ctx, protected, metav1.UpdateOptions{})
		return err
	}
	return c.updateUnused(ctx, claim)
}

// release removes a terminating claim's finalizer if no scheduled pod uses the claim. Unscheduled pods are ignored,
// because they cannot be scheduled with a terminating claim.
func (c *claimProtector) release(ctx context.Context, claim *v1.PersistentVolumeClaim) error {
	if !slices.Contains(claim.Finalizers, claimFinalizer) {
		return nil
	}
	used, err := c.isUsed(ctx, claim, holds)
	if used || err != nil {
		return err
	}
	free := claim.DeepCopy()
	free.Finalizers = slices.DeleteFunc(free.Finalizers, func(f string) bool { return f == claimFinalizer })
	_, err = c.client.CoreV1().PersistentVolumeClaims(claim.Namespace).Update(ctx, free, metav1.UpdateOptions{})
	return apierr.IgnoreNotFound(err)
}

// isUsed reports whether any pod uses the claim according to the given predicate. It confirms a negative result with
// the API server, because the cache may be missing a new pod.
func (c *claimProtector) isUsed(
	ctx context.Context, claim *v1.PersistentVolumeClaim, by func(*v1.Pod, *v1.PersistentVolumeClaim) bool,
) (bool, error) {
	if used, err := c.isUsedInCache(claim, by); used || err != nil {
		return used, err
	}
	live, err := c.client.CoreV1().Pods(claim.Namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return false, err
	}
	return slices.ContainsFunc(live.Items, func(p v1.Pod) bool { return by(&p, claim) }), nil
}

func (c *claimProtector) isUsedInCache(claim *v1.PersistentVolumeClaim, by func(*v1.Pod, *v1.PersistentVolumeClaim) bool) (bool, error) {
	cached, err := podsUsing(c.pods, claim.Namespace, claim.Name)
	return slices.ContainsFunc(cached, func(p *v1.Pod) bool { return by(p, claim) }), err
}

// holds reports whether the pod blocks deletion of the claim.
func holds(p *v1.Pod, claim *v1.PersistentVolumeClaim) bool {
	return p.Spec.NodeName != "" && namesClaim(p, claim, !isShutDown(p))
}

// uses reports whether the pod uses the claim, or will use it.
func uses(p *v1.Pod, claim *v1.PersistentVolumeClaim) bool {
	return !podEnded(p) && namesClaim(p, claim, true)
}

func namesClaim(p *v1.Pod, claim *v1.PersistentVolumeClaim, ephemerals bool) bool {
	return slices.ContainsFunc(p.Spec.Volumes, func(vol v1.Volume) bool {
		if pods.ClaimName(p, &vol) != claim.Name {
			return false
		}
		return vol.Ephemeral == nil || ephemerals && ephemeral.VolumeIsForPod(p, claim) == nil
	})
}

// isShutDown reports whether a deleted pod has stopped and only awaits removal. Such a pod must not block its ephemeral
// claims, because the pod's finalizers may be waiting for those claims.
func isShutDown(p *v1.Pod) bool {
	return p.DeletionTimestamp != nil && p.DeletionGracePeriodSeconds != nil && *p.DeletionGracePeriodSeconds == 0
}

// updateUnused maintains the Unused condition of a bound claim.
func (c *claimProtector) updateUnused(ctx context.Context, claim *v1.PersistentVolumeClaim) error {
	if claim.Status.Phase != v1.ClaimBound {
		return nil
	}
	used, err := c.isUsedInCache(claim, uses)
	if err != nil || withUnusedCondition(claim, used, c.clock.Now()) == nil {
		return err
	}
	if used, err = c.isUsed(ctx, claim, uses); err != nil {
		return err
	}
	changed := withUnusedCondition(claim, used, c.clock.Now())
	if changed == nil {
		return nil
	}
	_, err = c.client.CoreV1().PersistentVolumeClaims(claim.Namespace).UpdateStatus(ctx, changed, metav1.UpdateOptions{})
	return apierr.IgnoreNotFound(err)
}

// withUnusedCondition returns the claim with an updated condition, or nil if it does not change.
func withUnusedCondition(claim *v1.PersistentVolumeClaim, used bool, now time.Time) *v1.PersistentVolumeClaim {
	want := v1.PersistentVolumeClaimCondition{
		Type: v1.PersistentVolumeClaimUnused, Status: v1.ConditionTrue, LastTransitionTime: metav1.NewTime(now),
		Reason: "NoPodsUsingPVC", Message: "No pods are currently referencing this PVC",
	}
	if used {
		want.Status, want.Reason, want.Message = v1.ConditionFalse, "PodUsingPVC", "A pod is currently referencing this PVC"
	}
	at := slices.IndexFunc(claim.Status.Conditions, func(c v1.PersistentVolumeClaimCondition) bool { return c.Type == want.Type })
	if at >= 0 && claim.Status.Conditions[at].Status == want.Status {
		return nil
	}
	changed := claim.DeepCopy()
	if at >= 0 {
		changed.Status.Conditions[at] = want
	} else {
		changed.Status.Conditions = append(changed.Status.Conditions, want)
	}
	return changed
}
