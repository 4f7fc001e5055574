package devices

import (
	"context"
	"errors"
	"slices"

	v1 "k8s.io/api/core/v1"
	resourceapi "k8s.io/api/resource/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	listers "k8s.io/client-go/listers/core/v1"
	resourcelisters "k8s.io/client-go/listers/resource/v1"
	library "k8s.io/dynamic-resource-allocation/resourceclaim"

	"github.com/proa-project/proa/internal/controlplane/controllers/reconcile"
	"github.com/proa-project/proa/internal/kube/informer"
)

type claimController struct {
	client kubernetes.Interface
	pods   listers.PodLister
	claims resourcelisters.ResourceClaimLister
}

// NewClaimController returns the controller that deallocates unused ResourceClaims.
func NewClaimController(client kubernetes.Interface, factory informer.Factory) (*reconcile.Loop, error) {
	pods, claims := informer.Pods(factory), informer.ResourceClaims(factory)
	c := &claimController{client: client, pods: pods.Lister(), claims: claims.Lister()}
	loop := reconcile.New("resourceclaimrelease", 2, reconcile.ForEach(
		func(namespace, name string) (*resourceapi.ResourceClaim, error) {
			return c.claims.ResourceClaims(namespace).Get(name)
		}, c.reconcile))
	return loop, errors.Join(
		loop.Watch(claims.Informer(), func(o any) []string { return []string{reconcile.KeyOf(o.(*resourceapi.ResourceClaim))} }),
		loop.WatchChanges(pods.Informer(), podEnded),
	)
}

// podEnded returns the keys of a pod's claims if the pod has terminated or been deleted.
func podEnded(old, current any) []string {
	now, has := current.(*v1.Pod)
	switch {
	case !has:
		return claimKeys(old.(*v1.Pod))
	case isDone(now):
		return claimKeys(now)
	}
	return nil
}

// claimKeys returns the keys of the claims that a pod refers to.
func claimKeys(p *v1.Pod) (keys []string) {
	for name := range library.PodClaims(p) {
		keys = append(keys, p.Namespace+"/"+name)
	}
	return keys
}

func (c *claimController) reconcile(ctx context.Context, claim *resourceapi.ResourceClaim) error {
	client := c.client.ResourceV1().ResourceClaims(claim.Namespace)
	users, err := c.remainingUsers(ctx, claim)
	if err != nil {
		return err
	}
	unused := len(users) == 0 && (len(claim.Status.ReservedFor) > 0 || claim.DeletionTimestamp != nil)
	if len(users) < len(claim.Status.ReservedFor) || unused && claim.Status.Allocation != nil && slices.Contains(claim.Finalizers, resourceapi.Finalizer) {
		claim = claim.DeepCopy()
		claim.Status.ReservedFor = users
		if unused && slices.Contains(claim.Finalizers, resourceapi.Finalizer) {
			claim.Status.Allocation, claim.Status.Devices = nil, nil
		}
		if claim, err = client.UpdateStatus(ctx, claim, metav1.UpdateOptions{}); err != nil {
			return err
		}
	}
	if unused && claim.Status.Allocation == nil && slices.Contains(claim.Finalizers, resourceapi.Finalizer) {
		claim = claim.DeepCopy()
		claim.Finalizers = slices.DeleteFunc(claim.Finalizers, func(f string) bool { return f == resourceapi.Finalizer })
		if claim, err = client.Update(ctx, claim, metav1.UpdateOptions{}); err != nil {
			return err
		}
	}
	if len(users) > 0 || claim.DeletionTimestamp != nil || !c.ownerDone(claim) {
		return nil
	}
	return client.Delete(ctx, claim.Name, metav1.DeleteOptions{Preconditions: metav1.NewUIDPreconditions(string(claim.UID))})
}

// remainingUsers returns the consumers of a claim, excluding pods that are terminated or deleted.
func (c *claimController) remainingUsers(ctx context.Context, claim *resourceapi.ResourceClaim) (users []resourceapi.ResourceClaimConsumerReference, err error) {
	for _, u := range claim.Status.ReservedFor {
		done := false
		if u.APIGroup == "" && u.Resource == "pods" {
			if done, err = c.podDone(ctx, claim.Namespace, u); err != nil {
				return nil, err
			}
		}
		if !done {
			users = append(users, u)
		}
	}
	return users, nil
}

// podDone reports whether a consumer pod is terminated or deleted. On a cache miss it queries the API server, because
// the pod may be newer than the cache.
func (c *claimController) podDone(ctx context.Context, namespace string, u resourceapi.ResourceClaimConsumerReference) (bool, error) {
	p, err := c.pods.Pods(namespace).Get(u.Name)
	if err != nil || p.UID != u.UID {
		p, err = c.client.CoreV1().Pods(namespace).Get(ctx, u.Name, metav1.GetOptions{})
		if apierrors.IsNotFound(err) {
			return true, nil
		}
	}
	if err != nil {
		return false, err
	}
	return p.UID != u.UID || isDone(p), nil
}

// ownerDone reports whether the pod that owns a claim has terminated or been replaced. If the pod no longer exists, the
// claim is left to the garbage collector.
func (c *claimController) ownerDone(claim *resourceapi.ResourceClaim) bool {
	of := owner(claim)
	if of == nil {
		return false
	}
	p, err := c.pods.Pods(claim.Namespace).Get(of.Name)
	return err == nil && (p.UID != of.UID || isDone(p))
}
