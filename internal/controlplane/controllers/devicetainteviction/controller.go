// Package devicetainteviction evicts pods whose devices have a NoExecute taint that their ResourceClaims do not, or no
// longer, tolerate. Taints come from the drivers' ResourceSlices and from DeviceTaintRules.
package devicetainteviction

import (
	"context"
	"errors"
	"slices"

	v1 "k8s.io/api/core/v1"
	resourceapi "k8s.io/api/resource/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/kubernetes"
	listers "k8s.io/client-go/listers/core/v1"
	resourcelisters "k8s.io/client-go/listers/resource/v1"
	"k8s.io/client-go/tools/record"
	"k8s.io/utils/clock"

	"github.com/proa-project/proa/internal/controlplane/controllers/podcontrol"
	"github.com/proa-project/proa/internal/controlplane/controllers/reconcile"
	"github.com/proa-project/proa/internal/kube/informer"
)

// Component names the source of the controller's events.
const Component = "device-taint-eviction"

type controller struct {
	client   kubernetes.Interface
	pods     listers.PodLister
	claims   resourcelisters.ResourceClaimLister
	slices   resourcelisters.ResourceSliceLister
	rules    resourcelisters.DeviceTaintRuleLister
	recorder record.EventRecorder
	clock    clock.PassiveClock
	loop     *reconcile.Loop
}

// New returns a controller that checks a claim when the claim changes, and checks all claims when a
// device taint changes.
func New(client kubernetes.Interface, factory informer.Factory, recorder record.EventRecorder, clock clock.PassiveClock) (*reconcile.Loop, error) {
	c := &controller{
		client: client, recorder: recorder, clock: clock, pods: informer.Pods(factory).Lister(), claims: informer.ResourceClaims(factory).Lister(),
		slices: informer.ResourceSlices(factory).Lister(), rules: informer.DeviceTaintRules(factory).Lister(),
	}
	c.loop = reconcile.New("devicetainteviction", 1, reconcile.ForEach(
		func(namespace, name string) (*resourceapi.ResourceClaim, error) {
			return c.claims.ResourceClaims(namespace).Get(name)
		}, c.reconcile))
	return c.loop, errors.Join(
		c.loop.Watch(informer.ResourceClaims(factory).Informer(), func(o any) []string { return keys(o.(*resourceapi.ResourceClaim)) }),
		c.loop.Watch(informer.ResourceSlices(factory).Informer(), func(o any) []string {
			if slices.ContainsFunc(o.(*resourceapi.ResourceSlice).Spec.Devices, func(d resourceapi.Device) bool { return slices.ContainsFunc(d.Taints, ends) }) {
				return c.allClaims()
			}
			return nil
		}),
		c.loop.Watch(informer.DeviceTaintRules(factory).Informer(), func(o any) []string {
			if ends(o.(*resourceapi.DeviceTaintRule).Spec.Taint) {
				return c.allClaims()
			}
			return nil
		}),
	)
}

func ends(t resourceapi.DeviceTaint) bool { return t.Effect == resourceapi.DeviceTaintEffectNoExecute }

// keys returns the claim's key if it is allocated and reserved, and otherwise nil.
func keys(claim *resourceapi.ResourceClaim) []string {
	if claim.Status.Allocation == nil || len(claim.Status.ReservedFor) == 0 {
		return nil
	}
	return []string{reconcile.KeyOf(claim)}
}

func (c *controller) allClaims() (all []string) {
	claims, err := c.claims.List(labels.Everything())
	if err != nil {
		return nil // reading from an informer's cache never fails
	}
	for _, claim := range claims {
		all = append(all, keys(claim)...)
	}
	return all
}

func (c *controller) reconcile(ctx context.Context, claim *resourceapi.ResourceClaim) error {
	if keys(claim) == nil {
		return nil
	}
	published, err := c.slices.List(labels.Everything())
	if err != nil {
		return err
	}
	rules, err := c.rules.List(labels.Everything())
	if err != nil {
		return err
	}
	now := c.clock.Now()
	at, evict := evictAt(claim.Status.Allocation, published, rules, now)
	switch {
	case !evict:
		return nil // a later taint change requeues the claim
	case at.After(now):
		c.loop.AddAfter(reconcile.KeyOf(claim), at.Sub(now))
		return nil
	}
	var failed []error
	for _, user := range claim.Status.ReservedFor {
		p, err := c.pods.Pods(claim.Namespace).Get(user.Name)
		if user.Resource != "pods" || err != nil || p.UID != user.UID || p.DeletionTimestamp != nil {
			continue
		}
		c.recorder.Eventf(p, v1.EventTypeNormal, "DeviceTaintManagerEviction", "Marking for deletion")
		failed = append(failed, podcontrol.Evict(ctx, c.client, p, "DeletionByDeviceTaintManager", "Device Taint manager: deleting due to NoExecute taint", metav1.NewTime(now)))
	}
	return errors.Join(failed...)
}
