package why

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metascheme "k8s.io/apimachinery/pkg/apis/meta/internalversion/scheme"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"

	"github.com/proa-project/proa/internal/diagnose/cause"
)

// catalog holds the preferred version of each resource, with Group and Version set, in the server's order of priority.
type catalog []metav1.APIResource

func discover(ctx context.Context, config *rest.Config) (all catalog, err error) {
	config.Timeout = readTimeout
	client, err := discovery.NewDiscoveryClientForConfig(config)
	if err != nil {
		return nil, err
	}
	lists, err := discovery.ServerPreferredResourcesWithContext(ctx, client)
	// Groups that fail discovery are reported later, when APIServices are diagnosed.
	if err != nil && !discovery.IsGroupDiscoveryFailedError(err) {
		return nil, fmt.Errorf("query the API server: %w", err)
	}
	for _, list := range lists {
		gv, _ := schema.ParseGroupVersion(list.GroupVersion)
		slices.SortFunc(list.APIResources, func(a, b metav1.APIResource) int { return cmp.Compare(a.Name, b.Name) })
		for _, r := range list.APIResources {
			if slices.Contains(r.Verbs, "list") && slices.Contains(r.Verbs, "delete") { // skip virtual resources, such as metrics
				r.Group, r.Version = gv.Group, gv.Version
				all = append(all, r)
			}
		}
	}
	return all, nil
}

// find resolves a kind as kubectl does: a plural, singular or short name in any case, optionally with .GROUP or
// .VERSION.GROUP. It returns nil if there is none.
func (c catalog) find(word string) *metav1.APIResource {
	name, group, _ := strings.Cut(strings.ToLower(word), ".")
	var short *metav1.APIResource
	for i, r := range c {
		switch {
		case name == "" || !strings.HasPrefix(r.Group, group) && group != r.Version+"."+r.Group:
		case name == r.Name || name == r.SingularName || name == strings.ToLower(r.Kind):
			return &c[i]
		case short == nil && slices.Contains(r.ShortNames, name):
			short = &c[i]
		}
	}
	return short
}

func (c catalog) of(kind schema.GroupKind) *metav1.APIResource {
	if i := slices.IndexFunc(c, func(r metav1.APIResource) bool { return r.Group == kind.Group && r.Kind == kind.Kind }); i >= 0 {
		return &c[i]
	}
	return nil
}

func gvkOf(r *metav1.APIResource) schema.GroupVersionKind {
	return schema.GroupVersionKind{Group: r.Group, Version: r.Version, Kind: r.Kind}
}

func kindOf(r *metav1.APIResource) cause.Kind {
	return cause.Kind{GroupKind: gvkOf(r).GroupKind(), Namespaced: r.Namespaced, Custom: !scheme.Scheme.Recognizes(gvkOf(r))}
}

// read returns the named object, or all objects of the resource if name is "". It fetches only the metadata of Secrets
// and ConfigMaps, and lists only Warning events.
func (s *session) read(ctx context.Context, r *metav1.APIResource, namespace, name string) ([]cause.Resource, error) {
	prefix, metadata := path.Join("/apis", r.Group, r.Version), "PartialObjectMetadataList"
	if r.Group == "" {
		prefix = "/api/" + r.Version
	}
	request := s.api.Discovery().RESTClient().Get().AbsPath(prefix).NamespaceIfScoped(namespace, r.Namespaced).Resource(r.Name).Timeout(readTimeout).MaxRetries(1)
	if name != "" {
		request, metadata = request.Name(name), "PartialObjectMetadata"
	} else if r.Group == "" && r.Name == "events" {
		request.Param("fieldSelector", "type="+v1.EventTypeWarning)
	}
	accept, decoder := runtime.ContentTypeProtobuf+","+runtime.ContentTypeJSON, scheme.Codecs.UniversalDeserializer()
	switch {
	case kindOf(r).Custom:
		accept, decoder = runtime.ContentTypeJSON, unstructured.UnstructuredJSONScheme
	case r.Name == "secrets" || r.Name == "configmaps":
		accept, decoder = runtime.ContentTypeJSON+";g=meta.k8s.io;v=v1;as="+metadata, metascheme.Codecs.UniversalDeserializer()
	}
	result := request.SetHeader("Accept", accept).Do(ctx)
	body, err := result.Raw()
	if err != nil {
		return nil, result.Error() // unlike err, this includes the server's message
	}
	return decode(decoder, body, gvkOf(r), name == "")
}

func decode(decoder runtime.Decoder, body []byte, gvk schema.GroupVersionKind, isList bool) (objects []cause.Resource, err error) {
	decoded, err := runtime.Decode(decoder, body)
	items := []runtime.Object{decoded}
	if err == nil && isList {
		items, err = meta.ExtractList(decoded)
	}
	if err != nil {
		return nil, fmt.Errorf("decode %s: %w", gvk.Kind, err)
	}
	for _, item := range items {
		o, ok := item.(cause.Resource)
		if !ok {
			return nil, fmt.Errorf("decode %s: the response is not an object", gvk.Kind)
		}
		o.GetObjectKind().SetGroupVersionKind(gvk)
		objects = append(objects, o)
	}
	return objects, nil
}
