package resourcequota

import (
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/client-go/tools/cache"
)

// quotaChanged returns the key of a quota that is new or whose limits have changed.
//
// quotaChanged ignores changes to status.used. The admission plugin increases that field before the new object is
// stored, so an immediate recalculation would miss the object and allow the quota to be exceeded.
func quotaChanged(old, current any) []string {
	q, ok := current.(*v1.ResourceQuota)
	if !ok || old != nil && equality.Semantic.DeepEqual(q.Spec.Hard, q.Status.Hard) && len(q.Status.Used) == len(q.Spec.Hard) {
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
