package openapi

import (
	"crypto/rand"
	"log/slog"
	"maps"
	"path"
	"slices"
	"sync"

	apiextensionsv1 "k8s.io/apiextensions-api/pkg/apis/apiextensions/v1"
	"k8s.io/apiextensions-apiserver/pkg/apihelpers"
	"k8s.io/apiextensions-apiserver/pkg/controller/openapi/builder"
	"k8s.io/client-go/tools/cache"
	"k8s.io/kube-openapi/pkg/cached"
	"k8s.io/kube-openapi/pkg/handler3"
	"k8s.io/kube-openapi/pkg/spec3"
)

type crd = apiextensionsv1.CustomResourceDefinition

// lazySpecs maps the name of each CRD in one group version to a function that builds the CRD's OpenAPI document.
type lazySpecs map[string]func() (*spec3.OpenAPI, error)

// customV3 publishes the OpenAPI v3 documents of custom resources, and builds each when it is first requested. It
// replaces the apiextensions controller, which builds every document twice during startup.
type customV3 struct {
	service *handler3.OpenAPIService
	names   *sync.Map            // the keys of specs, for other goroutines
	specs   map[string]lazySpecs // keyed by "apis/<group>/<version>"
}

// CRDHandler returns a CRD event handler that keeps the OpenAPI v3 documents of custom resources up to date.
func (h *Handler) CRDHandler() cache.ResourceEventHandler {
	return &customV3{service: h.V3, names: &h.customNames, specs: map[string]lazySpecs{}}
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
			return builder.BuildOpenAPIV3(current, version, builder.Options{})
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

// servedVersions returns the versions that a CRD serves, keyed by "apis/<group>/<version>".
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
		c.names.Delete(gv)
		c.service.DeleteGroupVersion(gv)
		return
	}
	c.service.UpdateGroupVersionLazy(gv, cached.Once(cached.Func(func() (*spec3.OpenAPI, string, error) {
		// Return a random string as the cache's ETag. It is only used internally; the ETag sent to clients is a content
		// hash.
		return specs.merge(), rand.Text(), nil
	})))
	c.names.Store(gv, nil)
}

// merge combines the CRDs' OpenAPI documents into one. It skips a CRD whose document cannot be built, because an error
// would break the /openapi/v3 index for all groups.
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

// mergeInto returns a copy of the first document with the other documents merged in. If merging fails, it bisects the
// list to find and skip the documents that redefine a schema.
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
