package aggregation

import (
	"maps"
	"net/http"
	"strings"

	"k8s.io/apimachinery/pkg/runtime/schema"
	registrationv1 "k8s.io/kube-aggregator/pkg/apis/apiregistration/v1"
)

// target is the server of an aggregated API. It is immutable.
type target struct {
	service   registrationv1.ServiceReference
	transport http.RoundTripper
	available bool
}

// routes maps group versions to their servers. It is copy-on-write: a map is replaced, never modified.
type routes map[schema.GroupVersion]target

func (r routes) with(gv schema.GroupVersion, t target) routes {
	out := maps.Clone(r)
	if out == nil {
		out = routes{}
	}
	out[gv] = t
	return out
}

func (r routes) without(gv schema.GroupVersion) routes {
	out := maps.Clone(r)
	delete(out, gv)
	return out
}

// find returns the server for a path below /apis/, if the API is aggregated.
func (r routes) find(path string) (target, bool) {
	group, version, ok := groupVersionOf(path)
	if !ok {
		return target{}, false
	}
	t, ok := r[schema.GroupVersion{Group: group, Version: version}]
	return t, ok
}

// groupVersionOf returns group and version of a path /apis/<group>/<version>/….
func groupVersionOf(path string) (group, version string, ok bool) {
	rest, ok := strings.CutPrefix(path, "/apis/")
	if !ok {
		return "", "", false
	}
	group, rest, ok = strings.Cut(rest, "/")
	version, _, _ = strings.Cut(rest, "/")
	return group, version, ok && version != ""
}
