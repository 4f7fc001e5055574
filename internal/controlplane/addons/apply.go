package addons

import (
	"context"
	"errors"
	"fmt"
	"io"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/discovery/cached/memory"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/restmapper"

	"github.com/proa-project/proa/internal/kube/manifest"
)

// fieldManager owns the fields that manifests set.
const fieldManager = "proa-addons"

// Applier applies manifests to a cluster.
type Applier struct {
	objects dynamic.Interface
	mapper  meta.ResettableRESTMapper
}

// NewApplier returns an Applier that uses the credentials in config.
func NewApplier(config *rest.Config) (*Applier, error) {
	objects, err := dynamic.NewForConfig(config)
	if err != nil {
		return nil, err
	}
	client, err := discovery.NewDiscoveryClientForConfig(config)
	if err != nil {
		return nil, err
	}
	return &Applier{objects, restmapper.NewDeferredDiscoveryRESTMapper(memory.NewMemCacheClient(client))}, nil
}

// Apply applies every object in a manifest. It continues past objects that fail to apply and returns the joined errors.
func (a *Applier) Apply(ctx context.Context, content []byte) error {
	decoder, err := manifest.NewDecoder(content)
	if err != nil {
		return err
	}
	var failed []error
	for {
		object := &unstructured.Unstructured{}
		err := decoder.Decode(&object.Object)
		if errors.Is(err, io.EOF) {
			return errors.Join(failed...)
		}
		if err != nil {
			return errors.Join(append(failed, err)...)
		}
		if len(object.Object) == 0 { // the document contains only comments
			continue
		}
		failed = append(failed, a.applyAny(ctx, object))
	}
}

// applyAny applies an object or the items of a list.
func (a *Applier) applyAny(ctx context.Context, object *unstructured.Unstructured) error {
	if !object.IsList() {
		return a.apply(ctx, object)
	}
	return object.EachListItem(func(item runtime.Object) error { return a.apply(ctx, item.(*unstructured.Unstructured)) })
}

func (a *Applier) apply(ctx context.Context, object *unstructured.Unstructured) error {
	kind := object.GroupVersionKind()
	mapping, err := a.mapper.RESTMapping(kind.GroupKind(), kind.Version)
	if meta.IsNoMatchError(err) {
		a.mapper.Reset() // the CRD may have been created since the last discovery
		mapping, err = a.mapper.RESTMapping(kind.GroupKind(), kind.Version)
	}
	if err != nil {
		return fmt.Errorf("%s %s: %w", kind.Kind, object.GetName(), err)
	}
	var target dynamic.ResourceInterface = a.objects.Resource(mapping.Resource)
	if mapping.Scope.Name() == meta.RESTScopeNameNamespace {
		if object.GetNamespace() == "" {
			object.SetNamespace(metav1.NamespaceDefault)
		}
		target = a.objects.Resource(mapping.Resource).Namespace(object.GetNamespace())
	}
	if _, err := target.Apply(ctx, object.GetName(), object, metav1.ApplyOptions{FieldManager: fieldManager, Force: true}); err != nil {
		return fmt.Errorf("%s %s: %w", kind.Kind, object.GetName(), err)
	}
	return nil
}
