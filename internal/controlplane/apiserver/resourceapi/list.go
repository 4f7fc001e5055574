package resourceapi

import (
	resourcev1 "k8s.io/api/resource/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apimachinery/pkg/util/validation/field"
)

// unlimited disables a length check, for lists whose length is bounded by other rules.
const unlimited = -1

// checkList validates each entry of a list. If the list exceeds the limit, only the length error is returned.
func checkList[T any](path *field.Path, list []T, limit int, check func(*field.Path, T) field.ErrorList) field.ErrorList {
	if limit >= 0 && len(list) > limit {
		return field.ErrorList{field.TooMany(path, len(list), limit)}
	}
	var errs field.ErrorList
	for i, entry := range list {
		errs = append(errs, check(path.Index(i), entry)...)
	}
	return errs
}

// checkSet is checkList for lists whose entries must have distinct keys.
func checkSet[T any, K comparable](path *field.Path, list []T, limit int, key func(T) K, check func(*field.Path, T) field.ErrorList) field.ErrorList {
	errs := checkList(path, list, limit, check)
	if limit >= 0 && len(list) > limit {
		return errs
	}
	seen := sets.New[K]()
	for i, entry := range list {
		k := key(entry)
		if seen.Has(k) {
			errs = append(errs, field.Duplicate(path.Index(i), shortForm(entry, k)))
		}
		seen.Insert(k)
	}
	return errs
}

// shortForm returns the value to show in an error. As upstream, that is the key of a device or quantity.
func shortForm(entry, key any) any {
	switch entry.(type) {
	case resourcev1.Device, resource.Quantity:
		return key
	}
	return entry
}

func itself[T any](entry T) T { return entry }
