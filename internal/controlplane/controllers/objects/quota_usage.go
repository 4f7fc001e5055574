package objects

import (
	"context"
	"errors"
	"fmt"
	"slices"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime/schema"
	library "k8s.io/apiserver/pkg/quota/v1"

	"github.com/proa-project/proa/internal/controlplane/controllers/reconcile"
	"github.com/proa-project/proa/internal/kube/quota"
)

// usage computes status.used. An entry that cannot be computed keeps its value or stays absent, and does not affect the
// others; complete is then false. Names that nothing counts against get no entry.
func (c *quotaController) usage(ctx context.Context, q *v1.ResourceQuota) (used v1.ResourceList, complete bool, err error) {
	used = library.Mask(q.Status.Used, library.ResourceNames(q.Spec.Hard))
	sums, err := c.sums(q)
	complete = err == nil
	for name := range q.Spec.Hard {
		if summedFrom(name) != nil {
			if err == nil {
				used[name] = sums[name]
			}
		} else if counted, is := quota.ObjectCount(name); is {
			n, known := c.monitors.count(ctx, q.Namespace, schema.GroupResource(counted))
			if len(quota.Scopes(q)) > 0 {
				n = 0 // scopes match only pods and claims
			}
			if known {
				used[name] = *resource.NewQuantity(int64(n), resource.DecimalSI)
			}
			complete = complete && known
		}
	}
	return used, complete, err
}

// confirmedUsage is like usage, but an entry keeps its charges unless the caches have all of its objects. estimate is an
// earlier result of usage: only its lowered entries need the requests to the API server.
func (c *quotaController) confirmedUsage(
	ctx context.Context, q *v1.ResourceQuota, estimate v1.ResourceList,
) (used v1.ResourceList, complete bool, err error) {
	var failed []error
	current := map[schema.GroupResource]bool{}
	for _, name := range lowered(q.Status.Used, estimate) {
		for _, r := range countedBy(name) {
			if _, checked := current[r]; !checked {
				current[r], err = c.monitors.isCurrent(ctx, q.Namespace, r)
				failed = append(failed, err)
			}
		}
	}

	used, complete, err = c.usage(ctx, q) // the caches may have caught up only now
	err = errors.Join(append(failed, err)...)
	for _, name := range lowered(q.Status.Used, used) {
		if slices.ContainsFunc(countedBy(name), func(r schema.GroupResource) bool { return !current[r] }) {
			used[name] = q.Status.Used[name]
			if err == nil { // an error is retried with backoff
				c.loop.AddAfter(reconcile.KeyOf(q), settling)
			}
		}
	}
	return used, complete, err
}

// sums adds up the usage of pods, Services, PersistentVolumeClaims and ResourceClaims.
func (c *quotaController) sums(q *v1.ResourceQuota) (used v1.ResourceList, err error) {
	pods, podsErr := c.pods.Pods(q.Namespace).List(labels.Everything())
	claims, claimsErr := c.claims.PersistentVolumeClaims(q.Namespace).List(labels.Everything())
	services, servicesErr := c.services.Services(q.Namespace).List(labels.Everything())
	devices, devicesErr := c.devices.Claims(q.Namespace)
	if err := errors.Join(podsErr, claimsErr, servicesErr, devicesErr); err != nil {
		return nil, err
	}
	c.loop.SetSize(reconcile.KeyOf(q), len(pods))
	for _, p := range pods {
		used = library.Add(used, c.podUsage(q, p))
	}
	for _, claim := range claims {
		used = library.Add(used, claimUsage(q, claim))
	}
	for _, s := range services {
		used = library.Add(used, serviceUsage(q, s))
	}
	if len(quota.Scopes(q)) > 0 {
		return used, nil
	}
	for _, claim := range devices {
		usage, err := c.devices.Usage(claim)
		if err != nil {
			return nil, fmt.Errorf("usage of resource claim %s: %w", reconcile.KeyOf(claim), err)
		}
		used = library.Add(used, usage)
	}
	return used, nil
}

func (c *quotaController) podUsage(q *v1.ResourceQuota, p *v1.Pod) v1.ResourceList {
	if !quota.MatchesPod(q, p) {
		return nil
	}
	return quota.Pod(p, c.Clock.Now())
}

func claimUsage(q *v1.ResourceQuota, claim *v1.PersistentVolumeClaim) v1.ResourceList {
	if !quota.MatchesClaim(q, claim) {
		return nil
	}
	return quota.Claim(claim)
}

func serviceUsage(q *v1.ResourceQuota, s *v1.Service) v1.ResourceList {
	if len(quota.Scopes(q)) > 0 {
		return nil
	}
	return quota.Service(s)
}
