package proatest

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/apimachinery/pkg/util/yaml"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/discovery/cached/memory"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/restmapper"
)

const (
	fieldManager = "proatest"
	// servedTimeout is how long to wait for a new CRD to be served, polling every pollInterval.
	servedTimeout = time.Minute
	pollInterval  = 20 * time.Millisecond
)

// Apply applies all YAML and JSON manifests in fsys with server-side apply, and waits until any CRDs among them are
// served. CRDs and namespaces are applied first. Namespaced objects default to the test's namespace.
// It does not run kustomize, and skips kustomization files.
func (c *Cluster) Apply(fsys fs.FS) {
	c.t.Helper()
	objects, err := readManifests(fsys)
	if err == nil {
		err = c.apply(objects)
	}
	if err != nil {
		c.t.Fatalf("proatest: apply: %v", err)
	}
}

func readManifests(fsys fs.FS) ([]*unstructured.Unstructured, error) {
	var objects []*unstructured.Unstructured
	err := fs.WalkDir(fsys, ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || !slices.Contains([]string{".yaml", ".yml", ".json"}, path.Ext(name)) {
			return err
		}
		data, err := fs.ReadFile(fsys, name)
		if err != nil {
			return err
		}
		documents := yaml.NewYAMLReader(bufio.NewReader(bytes.NewReader(data)))
		for {
			text, err := documents.Read()
			if errors.Is(err, io.EOF) {
				return nil
			}
			object := &unstructured.Unstructured{}
			if err == nil {
				err = yaml.Unmarshal(text, &object.Object)
			}
			if err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
			if object.GetKind() == "" || object.GroupVersionKind().Group == "kustomize.config.k8s.io" {
				continue // only comments, or not a manifest
			}
			objects = append(objects, object)
		}
	})
	slices.SortStableFunc(objects, func(a, b *unstructured.Unstructured) int { return rank(a) - rank(b) })
	return objects, err
}

// rank orders objects so that dependencies come first.
func rank(o *unstructured.Unstructured) int {
	switch o.GetKind() {
	case "CustomResourceDefinition":
		return 0
	case "Namespace":
		return 1
	}
	return 2
}

func (c *Cluster) apply(objects []*unstructured.Unstructured) error {
	client, err := dynamic.NewForConfig(c.server.config)
	if err != nil {
		return err
	}
	known, err := discovery.NewDiscoveryClientForConfig(c.server.config)
	if err != nil {
		return err
	}
	a := applier{client, restmapper.NewDeferredDiscoveryRESTMapper(memory.NewMemCacheClient(known)), c.namespace}
	definitions := slices.IndexFunc(objects, func(o *unstructured.Unstructured) bool { return rank(o) > 0 })
	if definitions < 0 {
		definitions = len(objects)
	}
	for _, step := range []struct {
		objects []*unstructured.Unstructured
		do      func(context.Context, *unstructured.Unstructured) error
	}{{objects[:definitions], a.apply}, {objects[:definitions], a.awaitServed}, {objects[definitions:], a.apply}} {
		for _, o := range step.objects {
			if err := step.do(c.t.Context(), o); err != nil {
				return fmt.Errorf("%s %s: %w", o.GetKind(), o.GetName(), err)
			}
		}
	}
	return nil
}

type applier struct {
	client    dynamic.Interface
	mapper    *restmapper.DeferredDiscoveryRESTMapper
	namespace string // default for objects that specify no namespace
}

func (a applier) apply(ctx context.Context, o *unstructured.Unstructured) error {
	kind := o.GroupVersionKind()
	mapping, err := a.mapper.RESTMapping(kind.GroupKind(), kind.Version)
	if err != nil {
		return err
	}
	var resource dynamic.ResourceInterface = a.client.Resource(mapping.Resource)
	if mapping.Scope.Name() == meta.RESTScopeNameNamespace {
		if o.GetNamespace() == "" {
			o.SetNamespace(a.namespace)
		}
		resource = a.client.Resource(mapping.Resource).Namespace(o.GetNamespace())
	}
	_, err = resource.Apply(ctx, o.GetName(), o, metav1.ApplyOptions{FieldManager: fieldManager, Force: true})
	return err
}

// awaitServed returns when all served versions of a CustomResourceDefinition can be found
// and listed.
func (a applier) awaitServed(ctx context.Context, definition *unstructured.Unstructured) error {
	group, _, _ := unstructured.NestedString(definition.Object, "spec", "group")
	kind, _, _ := unstructured.NestedString(definition.Object, "spec", "names", "kind")
	versions, _, _ := unstructured.NestedSlice(definition.Object, "spec", "versions")
	for _, v := range versions {
		version, _ := v.(map[string]any)
		name, _ := version["name"].(string)
		if served, _ := version["served"].(bool); !served {
			continue
		}
		err := wait.PollUntilContextTimeout(ctx, pollInterval, servedTimeout, true, func(ctx context.Context) (bool, error) {
			a.mapper.Reset()
			mapping, err := a.mapper.RESTMapping(schema.GroupKind{Group: group, Kind: kind}, name)
			if err == nil {
				_, err = a.client.Resource(mapping.Resource).List(ctx, metav1.ListOptions{Limit: 1})
			}
			return err == nil, nil // retry on any error; the CRD's conditions report the cause
		})
		if err != nil {
			return fmt.Errorf("version %s is not served: %w", name, err)
		}
	}
	return nil
}
