package devices

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	resourceapi "k8s.io/api/resource/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/util/retry"

	"github.com/proa-project/proa/internal/controlplane/scheduler"
)

// bindTimeout is how long a pod waits for its devices to become ready before it is rescheduled. The value is
// kube-scheduler's default.
const bindTimeout = 10 * time.Minute

// reservation holds the devices reserved for a pod that is not bound yet.
type reservation struct {
	*Binder
	pod      *v1.Pod
	bindings []binding

	extended   *extendedClaim                // extended resource claim to create, or nil
	allocation *resourceapi.AllocationResult // allocation of the extended resource claim
}

// binding is a claim to reserve for the pod, with the allocation to write if the claim is not allocated yet.
type binding struct {
	claim      *resourceapi.ResourceClaim
	allocation *resourceapi.AllocationResult
}

var _ scheduler.Reservation = (*reservation)(nil)

// Release frees the devices whose allocation was not written, so that other pods can use them.
func (r *reservation) Release() {
	for _, b := range r.bindings {
		r.finishAllocation(b.claim)
	}
	if r.extended != nil {
		r.finishAllocation(r.extended.ResourceClaim)
	}
	r.Notify()
}

// finishAllocation discards a claim's pending in-memory allocation. From then on, the allocation is taken from the API
// object.
func (b *Binder) finishAllocation(claim *resourceapi.ResourceClaim) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.inFlight, claim.UID)
	now, err := b.claims.ResourceClaims(claim.Namespace).Get(claim.Name)
	if err != nil || now.UID != claim.UID {
		b.allocated.set(claim.UID, nil)
		return
	}
	b.allocated.set(claim.UID, b.written.Latest(now).Status.Allocation)
}

// Bind writes the allocations and reservations, and waits for the devices' binding conditions.
func (r *reservation) Bind(ctx context.Context) error {
	for _, b := range r.bindings {
		claim, err := r.write(ctx, b)
		if err != nil {
			return err
		}
		r.written.Assume(claim)
		r.finishAllocation(claim)
	}
	if r.extended != nil {
		if err := r.createExtended(ctx); err != nil {
			return err
		}
	}
	r.Notify()
	ctx, cancel := context.WithTimeoutCause(ctx, bindTimeout, errors.New("device binding timeout"))
	defer cancel()
	for {
		change := r.Next() // subscribe before checking, so that no change is missed
		ready, err := r.allReady()
		if ready || err != nil {
			return err
		}
		select {
		case <-change:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// createExtended creates the claim for the pod's extended resources and records its name in the pod's status.
func (r *reservation) createExtended(ctx context.Context) error {
	wanted := r.extended.DeepCopy()
	wanted.UID = ""
	created, err := r.client.ResourceV1().ResourceClaims(wanted.Namespace).Create(ctx, wanted, metav1.CreateOptions{})
	if err != nil {
		return fmt.Errorf("create the resourceclaim for extended resources: %w", err)
	}
	claim, err := r.write(ctx, binding{created, r.allocation})
	if err == nil {
		r.written.Assume(claim)
		r.allocated.set(claim.UID, claim.Status.Allocation)
		err = r.setExtendedClaimStatus(ctx, claim.Name)
	}
	r.finishAllocation(r.extended.ResourceClaim) // release the in-memory placeholder claim that held the devices
	if err != nil {
		return errors.Join(err, r.discard(ctx, created))
	}
	return nil
}

// setExtendedClaimStatus records the name of the extended resource claim in the pod's status.
func (r *reservation) setExtendedClaimStatus(ctx context.Context, claim string) error {
	patch, err := json.Marshal(map[string]any{"metadata": map[string]any{"uid": r.pod.UID}, "status": map[string]any{
		"extendedResourceClaimStatus": v1.PodExtendedResourceClaimStatus{RequestMappings: r.extended.mappings, ResourceClaimName: claim}}})
	if err != nil {
		return err
	}
	_, err = r.client.CoreV1().Pods(r.pod.Namespace).Patch(ctx, r.pod.Name, types.MergePatchType, patch, metav1.PatchOptions{}, "status")
	return err
}

// discard deletes and deallocates a newly created claim that could not be recorded in the pod's status.
func (r *reservation) discard(ctx context.Context, created *resourceapi.ResourceClaim) error {
	defer r.allocated.set(created.UID, nil)
	client := r.client.ResourceV1().ResourceClaims(created.Namespace)
	if err := client.Delete(ctx, created.Name, metav1.DeleteOptions{}); err != nil {
		return err
	}
	claim, err := client.Get(ctx, created.Name, metav1.GetOptions{})
	if err != nil {
		return ignoreNotFound(err)
	}
	claim.Status = resourceapi.ResourceClaimStatus{}
	_, err = client.UpdateStatus(ctx, claim, metav1.UpdateOptions{})
	return ignoreNotFound(err)
}

// write stores a claim's allocation and its reservation for the pod in the claim's status, retrying on conflicts.
func (r *reservation) write(ctx context.Context, b binding) (*resourceapi.ResourceClaim, error) {
	client, claim := r.client.ResourceV1().ResourceClaims(b.claim.Namespace), b.claim.DeepCopy()
	err := retry.RetryOnConflict(retry.DefaultRetry, func() (err error) {
		if claim == nil {
			if claim, err = client.Get(ctx, b.claim.Name, metav1.GetOptions{}); err != nil {
				return err
			}
		}
		switch {
		case claim.UID != b.claim.UID || claim.DeletionTimestamp != nil:
			return errors.New("the claim was deleted during binding")
		case b.allocation != nil && claim.Status.Allocation != nil:
			return errors.New("the claim was allocated elsewhere during binding")
		case b.allocation == nil && claim.Status.Allocation == nil:
			return errors.New("the claim was deallocated during binding")
		}
		claim, err = r.update(ctx, claim, b.allocation)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("reserve resourceclaim %s/%s: %w", b.claim.Namespace, b.claim.Name, err)
	}
	return claim, nil
}

// update makes one attempt to write the allocation and reservation. On failure it returns a nil claim, so that the
// caller fetches the claim again before retrying.
func (r *reservation) update(ctx context.Context, claim *resourceapi.ResourceClaim, allocation *resourceapi.AllocationResult) (*resourceapi.ResourceClaim, error) {
	client := r.client.ResourceV1().ResourceClaims(claim.Namespace)
	if allocation != nil {
		// The finalizer prevents deletion of the claim until its devices are deallocated.
		if !slices.Contains(claim.Finalizers, resourceapi.Finalizer) {
			claim.Finalizers = append(claim.Finalizers, resourceapi.Finalizer)
			var err error
			if claim, err = client.Update(ctx, claim, metav1.UpdateOptions{}); err != nil {
				return nil, err
			}
		}
		claim.Status.Allocation = allocation.DeepCopy()
		claim.Status.Allocation.AllocationTimestamp = new(metav1.Now())
	}
	claim.Status.ReservedFor = append(claim.Status.ReservedFor, resourceapi.ResourceClaimConsumerReference{Resource: "pods", Name: r.pod.Name, UID: r.pod.UID})
	written, err := client.UpdateStatus(ctx, claim, metav1.UpdateOptions{})
	if err != nil {
		return nil, err
	}
	return written, nil
}

func (r *reservation) allReady() (bool, error) {
	for _, b := range r.bindings {
		seen, err := r.claims.ResourceClaims(b.claim.Namespace).Get(b.claim.Name)
		if err != nil {
			return false, err
		}
		if ready, err := isReady(r.written.Latest(seen)); !ready || err != nil {
			return false, err
		}
	}
	return true, nil
}

// isReady reports whether all binding conditions of the claim's devices are true. It returns an error if a device has
// failed.
func isReady(claim *resourceapi.ResourceClaim) (bool, error) {
	if claim.Status.Allocation == nil {
		return false, fmt.Errorf("resourceclaim %s/%s was deallocated in the meantime", claim.Namespace, claim.Name)
	}
	for _, device := range claim.Status.Allocation.Devices.Results {
		conditions := conditionsOf(claim, device)
		for _, failure := range device.BindingFailureConditions {
			if c := meta.FindStatusCondition(conditions, failure); c != nil && c.Status == metav1.ConditionTrue {
				return false, fmt.Errorf("device binding failed: claim=%s, reason=%s, message=%q", claim.Name, c.Reason, c.Message)
			}
		}
		for _, needed := range device.BindingConditions {
			if !meta.IsStatusConditionTrue(conditions, needed) {
				return false, nil
			}
		}
	}
	return true, nil
}

func conditionsOf(claim *resourceapi.ResourceClaim, r resourceapi.DeviceRequestAllocationResult) []metav1.Condition {
	for _, d := range claim.Status.Devices {
		if d.Driver == r.Driver && d.Pool == r.Pool && d.Device == r.Device && (d.ShareID == nil) == (r.ShareID == nil) && (d.ShareID == nil || *d.ShareID == string(*r.ShareID)) {
			return d.Conditions
		}
	}
	return nil
}

func ignoreNotFound(err error) error {
	if apierrors.IsNotFound(err) {
		return nil
	}
	return err
}
