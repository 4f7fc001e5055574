package why

import "strings"

// ParsePodName returns namespace and name of the pod that arg names: POD, NAMESPACE/POD, or pod/POD as kubectl prints it.
func ParsePodName(namespace, arg string) (ns, name string) {
	kind, rest, ok := strings.Cut(arg, "/")
	switch {
	case !ok:
		return namespace, arg
	case kind == "pod" || kind == "pods":
		return namespace, rest
	}
	return kind, rest
}
