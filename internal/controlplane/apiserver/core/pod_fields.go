package core

import (
	"reflect"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
)

// podSpecFieldsBut returns the paths of all fields of a pod's spec except the named ones. A subresource uses it to list
// the fields that its updates must not change.
func podSpecFieldsBut(names ...string) [][]string {
	var paths [][]string
	spec := reflect.TypeFor[v1.PodSpec]()
	for i := range spec.NumField() {
		name, _, _ := strings.Cut(spec.Field(i).Tag.Get("json"), ",")
		if name != "" && !slices.Contains(names, name) {
			paths = append(paths, []string{"spec", name})
		}
	}
	return paths
}
