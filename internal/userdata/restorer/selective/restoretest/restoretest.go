// Package restoretest judges the restore of a namespace: it gives the same objects, apart from the listed changes, and controllers
// then write nothing that they would not write after a restart. It shares no code with the restore.
package restoretest

import (
	"context"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/diff"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/dynamic"
)

// Kinds returns the namespaced kinds that the API stores, with their resources.
func Kinds(api discovery.DiscoveryInterface) (map[schema.GroupKind]schema.GroupVersionResource, error) {
	lists, err := api.ServerPreferredNamespacedResources()
	kinds := map[schema.GroupKind]schema.GroupVersionResource{}
	for _, list := range lists {
		version := schema.FromAPIVersionAndKind(list.GroupVersion, "").GroupVersion()
		for _, r := range list.APIResources {
			if slices.Contains(r.Verbs, "delete") {
				kinds[version.WithKind(r.Kind).GroupKind()] = version.WithResource(r.Name)
			}
		}
	}
	return kinds, err
}

// Objects are those of a namespace, by names such as "Job.batch mail".
type Objects map[string]*unstructured.Unstructured

// List returns a namespace and its objects.
func List(ctx context.Context, api discovery.DiscoveryInterface, client dynamic.Interface, namespace string) (Objects, error) {
	kinds, err := Kinds(api)
	if err != nil {
		return nil, err
	}
	own, err := client.Resource(schema.GroupVersionResource{Version: "v1", Resource: "namespaces"}).Get(ctx, namespace, metav1.GetOptions{})
	if err != nil {
		return nil, err
	}

	objects := Objects{"Namespace " + namespace: own}
	for kind, resource := range kinds {
		list, err := client.Resource(resource).Namespace(namespace).List(ctx, metav1.ListOptions{})
		if err != nil {
			return nil, err
		}
		for _, o := range list.Items {
			objects[kind.String()+" "+o.GetName()] = &o
		}
	}
	for _, o := range objects {
		o.SetResourceVersion("")
	}
	return objects, nil
}

// Differences describes how the restored objects break the rule. output is what the command has named as changed.
func Differences(saved, restored Objects, output string) (found []string) {
	named := map[string]bool{}
	for line := range strings.Lines(output) {
		_, names, _ := strings.CutLast(strings.TrimSpace(line), ": ")
		for name := range strings.SplitSeq(names, ", ") {
			named[name] = true
		}
	}

	for _, name := range slices.Sorted(maps.Keys(saved)) {
		switch before, after := saved[name], restored[name]; {
		case after == nil:
			found = append(found, name+" is missing")
		case reflect.DeepEqual(before, after):
		case !reflect.DeepEqual(lasting(before), lasting(after)):
			found = append(found, name+" differs:\n"+diff.Diff(lasting(before), lasting(after)))
		case !named[name]:
			found = append(found, name+" has changed, and the command has not named it")
		}
	}
	for name, o := range restored {
		if saved[name] == nil && o.GetKind() != "Event" {
			found = append(found, name+" is new")
		}
	}
	return found
}

// lasting returns an object without what a running process had.
func lasting(o *unstructured.Unstructured) map[string]any {
	o = o.DeepCopy()
	status, _ := o.Object["status"].(map[string]any)
	switch o.GroupVersionKind().GroupKind().String() {
	case "Pod":
		if status["phase"] != "Succeeded" && status["phase"] != "Failed" {
			delete(o.Object, "status")
			annotations := o.GetAnnotations()
			delete(annotations, "proa.dev/restored")
			unstructured.RemoveNestedField(o.Object, "metadata", "annotations")
			o.Object["annotations"] = fmt.Sprint(annotations)
		}
	case "Deployment.apps", "ReplicaSet.apps", "StatefulSet.apps", "DaemonSet.apps", "ReplicationController":
		for _, field := range []string{"readyReplicas", "availableReplicas", "unavailableReplicas", "numberReady", "numberAvailable"} {
			delete(status, field)
		}
		conditions, _ := status["conditions"].([]any)
		conditions = slices.DeleteFunc(conditions, func(c any) bool { return c.(map[string]any)["type"] == "Available" })
		delete(status, "conditions")
		o.Object["conditions"] = fmt.Sprint(conditions)
	case "Lease.coordination.k8s.io":
		unstructured.RemoveNestedField(o.Object, "spec", "holderIdentity")
	case "Endpoints", "EndpointSlice.discovery.k8s.io":
		if strings.Contains(fmt.Sprint(o.GetLabels()), "managed-by:endpoint") {
			delete(o.Object, "subsets")
			delete(o.Object, "endpoints")
		}
	}
	return o.Object
}

// Write is a request in the audit log.
type Write struct{ User, Verb, Namespace, Resource, Subresource string }

// IsReport reports whether a write only tells that pods have stopped or started, as after any restart of their node.
func (w Write) IsReport() bool {
	isEndpoints := w.Resource == "endpoints" || w.Resource == "endpointslices"
	return w.Subresource == "status" || w.Resource == "events" || isEndpoints && w.Verb == "update"
}

// Unexpected returns the writes in a namespace that are neither the restore's, nor reports, nor among those after a restart.
func Unexpected(writes, afterRestart []Write, namespace string) []Write {
	return slices.DeleteFunc(slices.Clone(writes), func(w Write) bool {
		return w.Namespace != namespace || w.User == "proa:restore" || w.IsReport() || slices.Contains(afterRestart, w)
	})
}
