package openapi

import (
	"crypto/rand"
	"log/slog"
	"maps"
	"path"
	"slices"
	"sync"

	"k8s.io/apiextensions-apiserver/pkg/apihelpers"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"k8s.io/apiextensions-apiserver/pkg/controller/openapi/builder"
	"k8s.io/client-go/tools/cache"
	"k8s.io/kube-openapi/pkg/cached"
	"k8s.io/kube-openapi/pkg/handler3"
	"k8s.io/kube-openapi/pkg/spec3"
)

type crd = apiextensionsv1.CustomResourceDefinition

// lazySpecs has the documents of one group version by the names of their CRDs.
type lazySpecs map[string]func() (*spec3.OpenAPI, error)

// customV3 publishes the v3 documents of custom resources, and builds each when it is first requested. The library's
// controller builds all of them twice while the server starts.
type customV3 struct {
	service *handler3.OpenAPIService
	specs   map[string]lazySpecs // by path
}

// CRDHandler returns the handler for the informer of CustomResourceDefinitions that maintains V3.
func (h *Handler) CRDHandler() cache.ResourceEventHandler {
	return &customV3{service: h.V3, specs: map[string]lazySpecs{}}
}

// OnAdd implements cache.ResourceEventHandler.
func (c *customV3) OnAdd(object any, _ bool) { c.OnUpdate(&crd{}, object) }

// OnDelete implements cache.ResourceEventHandler.
func (c *customV3) OnDelete(object any) {
	if tombstone, ok := object.(cache.DeletedFinalStateUnknown); ok {
		object = tombstone.Obj
	}
	if old, ok := object.(*crd); ok {
		c.OnUpdate(old, &crd{})
	}
}

// OnUpdate implements cache.ResourceEventHandler.
func (c *customV3) OnUpdate(oldObject, object any) {
	old, current := oldObject.(*crd), object.(*crd)
	before, after := servedVersions(old), servedVersions(current)
	if old.UID == current.UID && old.Generation == current.Generation && maps.Equal(before, after) {
		return
	}
	for gv, version := range after {
		if c.specs[gv] == nil {
			c.specs[gv] = lazySpecs{}
		}
		c.specs[gv][current.Name] = sync.OnceValues(func() (*spec3.OpenAPI, error) {
			return builder.BuildOpenAPIV3(current, version, builder.Options{IncludeSelectableFields: true})
		})
		c.publish(gv)
	}
	for gv := range before {
		if after[gv] == "" {
			delete(c.specs[gv], old.Name)
			c.publish(gv)
		}
	}
}

// servedVersions returns versions by the paths of their documents.
func servedVersions(d *crd) map[string]string {
	versions := map[string]string{}
	for _, v := range d.Spec.Versions {
		if v.Served && apihelpers.IsCRDConditionTrue(d, apiextensionsv1.Established) {
			versions[path.Join("apis", d.Spec.Group, v.Name)] = v.Name
		}
	}
	return versions
}

func (c *customV3) publish(gv string) {
	specs := maps.Clone(c.specs[gv])
	if len(specs) == 0 {
		delete(c.specs, gv)
		c.service.DeleteGroupVersion(gv)
		return
	}
	c.service.UpdateGroupVersionLazy(gv, cached.Once(cached.Func(func() (*spec3.OpenAPI, string, error) {
		return specs.merge(), rand.Text(), nil // clients get a hash of the content instead of this ETag
	})))
}

// merge skips the CRDs that fail, because an error would break the index of all groups.
func (l lazySpecs) merge() *spec3.OpenAPI {
	var specs []*spec3.OpenAPI
	for _, name := range slices.Sorted(maps.Keys(l)) {
		spec, err := l[name]()
		if err != nil {
			slog.Warn("A CustomResourceDefinition is missing from OpenAPI v3", "name", name, "err", err)
			continue
		}
		specs = append(specs, spec)
	}
	return mergeInto(&spec3.OpenAPI{}, specs)
}

// mergeInto adds specs to a copy of merged. It bisects specs to find and skip those that redefine a schema.
func mergeInto(merged *spec3.OpenAPI, specs []*spec3.OpenAPI) *spec3.OpenAPI {
	all, err := builder.MergeSpecsV3(append(slices.Clip(specs), merged)...)
	if err == nil {
		return all
	}
	if len(specs) <= 1 {
		slog.Warn("A CustomResourceDefinition is missing from OpenAPI v3", "err", err)
		return merged
	}
	half := len(specs) / 2
	return mergeInto(mergeInto(merged, specs[:half]), specs[half:])
}
