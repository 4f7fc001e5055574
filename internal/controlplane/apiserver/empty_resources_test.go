package apiserver_test

import (
	"slices"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/metadata"
)

const storedElsewhere = `
---
{apiVersion: v1, kind: Endpoints, metadata: {name: e, namespace: port}}
---
{apiVersion: v1, kind: Event, metadata: {name: e, namespace: port}, involvedObject: {namespace: port}}
---
{apiVersion: sea.example/v1, kind: Boat, metadata: {name: b, namespace: port}, spec: {sails: 2}}
`

// Lists are the reference. The objects include all those whose etcd key is not their resource's name.
func TestOnlyResourcesWithoutObjectsAreLeftOut(t *testing.T) {
	t.Parallel()
	s, k := startWithKubectl(t)
	k.stdin(crdYAML, "apply", "-f", "-")
	k.awaitServed("boats.sea.example")
	for _, namespace := range []string{"por", "port", "ports"} {
		k.run("create", "namespace", namespace)
	}
	k.stdin(storedElsewhere, "create", "-f", "-")
	k.run("create", "service", "clusterip", "s", "--tcp=80", "-n", "ports")
	k.run("create", "ingress", "i", "--rule=/=s:80", "-n", "ports")
	k.run("create", "role", "r", "--verb=get", "--resource=pods", "-n", "ports")
	lists, err := s.Client.Discovery().ServerPreferredNamespacedResources()
	if err != nil {
		t.Fatal(err)
	}
	deletable, err := discovery.GroupVersionResources(discovery.FilteredBy(discovery.SupportsAllVerbs{Verbs: []string{"delete"}}, lists))
	if err != nil {
		t.Fatal(err)
	}
	unknown := schema.GroupVersionResource{Group: "unknown.example", Version: "v1", Resource: "things"}
	all := []schema.GroupVersionResource{unknown}
	for r := range deletable {
		all = append(all, r)
	}

	objects := metadata.NewForConfigOrDie(s.LoopbackConfig())
	for _, namespace := range []string{"por", "port", "ports", metav1.NamespaceAll} {
		rest, err := s.WithoutEmpty(t.Context(), namespace, slices.Repeat(all, 5)) // more than one transaction holds
		if err != nil || !slices.Contains(rest, unknown) {
			t.Fatalf("%s: %v, %v", namespace, rest, err)
		}
		for r := range deletable {
			list, err := objects.Resource(r).Namespace(namespace).List(t.Context(), metav1.ListOptions{})
			if err != nil {
				t.Fatal(err)
			}
			if kept := slices.Contains(rest, r); kept != (len(list.Items) > 0) {
				t.Errorf("%s has %d %s, which are kept: %t", namespace, len(list.Items), r.GroupResource(), kept)
			}
		}
	}
}

func TestAResourceThatAnotherServerTakesOverIsKept(t *testing.T) {
	t.Parallel()
	s, k := startWithKubectl(t)
	boats := []schema.GroupVersionResource{{Group: "sea.example", Version: "v1", Resource: "boats"}}
	kept := func() bool {
		rest, err := s.WithoutEmpty(t.Context(), "default", boats)
		if err != nil {
			t.Fatal(err)
		}
		return len(rest) == 1
	}
	k.stdin(crdYAML, "create", "-f", "-")
	eventually(t, "the custom resource is left out", func() bool {
		return !kept() && strings.Contains(k.run("get", "apiservices", "-o", "name"), "/v1.sea.example\n")
	})

	k.run("patch", "apiservice", "v1.sea.example", "--type=merge", "-p",
		`{"metadata":{"labels":null},"spec":{"insecureSkipTLSVerify":true,"service":{"name":"other","namespace":"default"}}}`)
	eventually(t, "the aggregated resource is kept", kept)
}
