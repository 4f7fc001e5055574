package openapi

import (
	"reflect"
	"slices"
	"sync"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/managedfields"
	"k8s.io/kube-openapi/pkg/common"
	"k8s.io/kube-openapi/pkg/validation/spec"
	"sigs.k8s.io/structured-merge-diff/v7/typed"
	"sigs.k8s.io/structured-merge-diff/v7/value"

	"github.com/proa-project/proa/internal/controlplane/apiserver/openapi/definitions"
)

// Converter is the server-side apply type converter for every kind in a scheme. Initialization takes about 50 ms, so it
// is deferred until the first use. Warm can trigger it earlier, in the background.
type Converter struct {
	scheme   *runtime.Scheme
	granular []string
	once     sync.Once
	c        managedfields.TypeConverter
	err      error
	types    sync.Map // caches the *typed.TypedValue of an empty object, keyed by schema.GroupVersionKind
}

var _ managedfields.TypeConverter = (*Converter)(nil)

// NewConverter returns a converter for the types of s. It merges the granular schemas field by field, also if they are atomic.
func NewConverter(s *runtime.Scheme, granular ...string) *Converter {
	return &Converter{scheme: s, granular: granular}
}

// Warm creates the converter, or waits for it if creation is in progress.
func (c *Converter) Warm() error {
	c.once.Do(func() {
		all := schemas(c.scheme)
		for _, name := range c.granular {
			delete(all[name].Extensions, "x-kubernetes-map-type")
		}
		c.c, c.err = managedfields.NewTypeConverter(all, false)
	})
	return c.err
}

// ObjectToTyped converts obj to a TypedValue. It validates apply configurations against the schema. Unlike the default
// converter, it does not validate Go structs: they cannot have unknown fields, and validating them on each write costs
// as much as computing the managed fields diff.
func (c *Converter) ObjectToTyped(obj runtime.Object, o ...typed.ValidationOptions) (*typed.TypedValue, error) {
	if err := c.Warm(); err != nil {
		return nil, err
	}
	if _, untyped := obj.(runtime.Unstructured); untyped || !slices.Contains(o, typed.AllowDuplicates) {
		return c.c.ObjectToTyped(obj, o...)
	}
	empty, err := c.emptyTyped(obj)
	// Skip the conversion of a Binding and return an empty value. A Binding is neither stored nor returned, so it needs
	// no managed fields.
	if _, binding := obj.(*corev1.Binding); err != nil || binding {
		return empty, err
	}
	v, err := value.NewValueReflect(obj)
	if err != nil {
		return nil, err
	}
	return typed.AsTypedUnvalidated(v, empty.Schema(), empty.TypeRef()), nil //nolint:staticcheck // deprecated because validation "has been solved", see above
}

// emptyTyped returns the TypedValue of an empty object of obj's kind. Callers use it to get the kind's schema.
func (c *Converter) emptyTyped(obj runtime.Object) (*typed.TypedValue, error) {
	kind := obj.GetObjectKind().GroupVersionKind()
	if known, ok := c.types.Load(kind); ok {
		return known.(*typed.TypedValue), nil
	}
	empty := reflect.New(reflect.TypeOf(obj).Elem()).Interface().(runtime.Object)
	empty.GetObjectKind().SetGroupVersionKind(kind)
	v, err := c.c.ObjectToTyped(empty)
	if err == nil {
		c.types.Store(kind, v)
	}
	return v, err
}

func (c *Converter) TypedToObject(v *typed.TypedValue) (runtime.Object, error) {
	if err := c.Warm(); err != nil {
		return nil, err
	}
	return c.c.TypedToObject(v)
}

// schemas returns the generated OpenAPI schemas by name. The schema of each kind is tagged with its GroupVersionKind.
func schemas(s *runtime.Scheme) map[string]*spec.Schema {
	defs := definitions.GetOpenAPIDefinitions(func(name string) spec.Ref {
		return spec.MustCreateRef("#/components/schemas/" + common.EscapeJsonPointer(name))
	})
	out := make(map[string]*spec.Schema, len(defs))
	for name, def := range defs {
		out[name] = &def.Schema
	}
	for gvk, t := range s.AllKnownTypes() {
		m, ok := reflect.New(t).Interface().(interface{ OpenAPIModelName() string })
		if !ok || gvk.Version == runtime.APIVersionInternal {
			continue
		}
		if schema := out[m.OpenAPIModelName()]; schema != nil {
			addKind(schema, map[string]any{"group": gvk.Group, "version": gvk.Version, "kind": gvk.Kind})
		}
	}
	return out
}

const kindExtension = "x-kubernetes-group-version-kind"

func addKind(schema *spec.Schema, kind map[string]any) {
	if schema.Extensions == nil {
		schema.Extensions = spec.Extensions{}
	}
	kinds, _ := schema.Extensions[kindExtension].([]any)
	schema.Extensions[kindExtension] = append(kinds, kind)
}
