package objects

import (
	"slices"

	v1 "k8s.io/api/core/v1"
	resourceapi "k8s.io/api/resource/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/tools/cache"

	"github.com/proa-project/proa/internal/kube/quota"
)

// quotaChanged returns the key of a quota that is new, has new limits, or has lost entries of status.used.
//
// quotaChanged ignores other changes to status.used. The admission plugin increases that field before the new object is
// stored, so an immediate recalculation would miss the object and allow the quota to be exceeded.
func quotaChanged(old, current any) []string {
	q, ok := current.(*v1.ResourceQuota)
	before, existed := old.(*v1.ResourceQuota)
	if !ok || existed && equality.Semantic.DeepEqual(q.Spec.Hard, q.Status.Hard) && len(q.Status.Used) >= max(1, len(before.Status.Used)) {
		return nil
	}
	return []string{cache.MetaObjectToName(q).String()}
}

// isLower reports whether any quantity in the second list is lower than in the first.
func isLower(before, now v1.ResourceList) bool {
	for name, was := range before {
		is := now[name]
		if is.Cmp(was) < 0 {
			return true
		}
	}
	return false
}

// lowered returns the entries of now whose quantity is lower than before. Unlike isLower, it ignores removed entries.
func lowered(before, now v1.ResourceList) (names []v1.ResourceName) {
	for name, is := range now {
		if is.Cmp(before[name]) < 0 {
			names = append(names, name)
		}
	}
	return names
}

// countedBy returns the resources whose objects count against a quota's entry.
func countedBy(name v1.ResourceName) []schema.GroupResource {
	resources := summedFrom(name)
	if counted, is := quota.ObjectCount(name); is {
		resources = append(resources, schema.GroupResource(counted))
	}
	return resources
}

// limits reports whether objects of a resource count against a quota.
func limits(q *v1.ResourceQuota, r schema.GroupResource) bool {
	for name := range q.Spec.Hard {
		if slices.Contains(countedBy(name), r) {
			return true
		}
	}
	return false
}

// summedFrom returns the resources whose usage adds up to a quota's entry. It returns nil for plain object counts, and
// for names that nothing counts against.
func summedFrom(name v1.ResourceName) (resources []schema.GroupResource) {
	if quota.PodResource(name) {
		resources = append(resources, v1.Resource("pods"))
	}
	if quota.ServiceResource(name) {
		resources = append(resources, v1.Resource("services"))
	}
	if quota.ClaimResource(name) {
		resources = append(resources, v1.Resource("persistentvolumeclaims"))
	}
	if quota.DeviceResource(name) {
		resources = append(resources, resourceapi.Resource("resourceclaims"))
	}
	return resources
}
