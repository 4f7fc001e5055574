package apiserver

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/runtime/schema"
)

// WithoutEmpty returns the resources that may have objects in a namespace, or anywhere if that is "". It leaves out those
// for which etcd has none, which takes one read instead of a list of each. The objects of an aggregated API are stored
// elsewhere, so its resources are always returned.
func (s *Server) WithoutEmpty(ctx context.Context, namespace string, resources []schema.GroupVersionResource,
) (rest []schema.GroupVersionResource, err error) {
	var stored []schema.GroupVersionResource
	var directories []string
	aggregated := s.aggregator.Remote()
	for _, r := range resources {
		if directory := s.directoryOf(ctx, namespace, r, aggregated); directory == "" {
			rest = append(rest, r)
		} else {
			stored, directories = append(stored, r), append(directories, directory)
		}
	}

	empty, err := s.backend.Empty(ctx, directories)
	if err != nil {
		return nil, err
	}
	for i, r := range stored {
		if !empty[i] {
			rest = append(rest, r)
		}
	}
	return rest, nil
}

// WhileEmpty returns when a resource may have objects, or when ctx is canceled. If it has none at first, WhileEmpty calls
// confirmed. Unlike a watch, it does not make the server build a custom resource's handlers and watch cache. It does not
// notice that an aggregated API takes the resource over.
func (s *Server) WhileEmpty(ctx context.Context, r schema.GroupVersionResource, confirmed func()) {
	if directory := s.directoryOf(ctx, "", r, s.aggregator.Remote()); directory != "" {
		s.backend.WhileEmpty(ctx, directory, confirmed)
	}
}

// directoryOf returns the storage directory of a resource's objects in a namespace, or "" if it is unknown.
func (s *Server) directoryOf(ctx context.Context, namespace string, version schema.GroupVersionResource, aggregated []string) string {
	if slices.Contains(aggregated, "apis/"+version.GroupVersion().String()) {
		return ""
	}

	r := cmp.Or(hubs[version], version).GroupResource()
	store, builtIn := s.stores[r.String()]
	_, err := s.crds.Informers.Apiextensions().V1().CustomResourceDefinitions().Lister().Get(r.String())
	switch custom := err == nil; {
	case builtIn == custom: // a CRD can have the name of a built-in resource
		return ""
	case builtIn:
		return store.KeyRootFunc(requestContext(ctx, namespace))
	}
	return strings.TrimSuffix("/"+customKey(r)+"/"+namespace, "/")
}
