package apiserver

import (
	"errors"
	"fmt"
	"slices"

	apiextensionsv1 "k8s.io/apiextensions-api/pkg/apis/apiextensions/v1"
	"k8s.io/apiextensions-apiserver/pkg/apis/apiextensions"
	extensionserver "k8s.io/apiextensions-apiserver/pkg/apiserver"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apiserver/pkg/admission"
	"k8s.io/apiserver/pkg/endpoints/filters"
	"k8s.io/apiserver/pkg/registry/generic"
	genericserver "k8s.io/apiserver/pkg/server"
	serverstore "k8s.io/apiserver/pkg/server/storage"
	"k8s.io/apiserver/pkg/util/notfoundhandler"
	"k8s.io/client-go/tools/cache"
	"k8s.io/kube-openapi/pkg/cached"

	"github.com/proa-project/proa/internal/controlplane/apiserver/openapi"
	"github.com/proa-project/proa/internal/controlplane/apiserver/registry"
)

// newCustomResourceServer returns the apiextensions server, which serves CRDs and custom resources. The main server
// delegates unknown paths to it. The two servers share the handler chain, storage and discovery.
func (s *Server) newCustomResourceServer(g *genericserver.Config) (*extensionserver.CustomResourceDefinitions, error) {
	c := *g
	c.PostStartHooks = map[string]genericserver.PostStartHookConfigEntry{}
	c.OpenAPIV3Config = openapi.Extensions(extensionserver.Scheme)
	c.AdmissionControl = admission.NewChainHandler(
		keepEstablishedTime{admission.NewHandler(admission.Update)}, g.AdmissionControl, limitPatterns())
	c.RESTOptionsGetter = definitionStorage{s.backend}
	c.MergedResourceConfig = serverstore.NewResourceConfig()
	c.MergedResourceConfig.EnableVersions(apiextensionsv1.SchemeGroupVersion)
	config := extensionserver.Config{
		GenericConfig: &genericserver.RecommendedConfig{Config: c},
		ExtraConfig: extensionserver.ExtraConfig{
			CRDRESTOptionsGetter: customStorage{s.backend},
			MasterCount:          1,
			ServiceResolver:      s.services(),
			AuthResolverWrapper:  s.webhookClients,
		},
	}
	// Unknown paths return 503 until all paths are registered, and 404 only after that, because controllers interpret a
	// 404 as "deleted".
	unknownPath := notfoundhandler.New(s.scheme.Codecs, filters.NoMuxAndDiscoveryIncompleteKey)
	crds, err := config.Complete().New(genericserver.NewEmptyDelegateWithCustomHandler(unknownPath))
	if err != nil {
		return nil, fmt.Errorf("custom resources: %w", err)
	}
	// The apiextensions controller publishes the OpenAPI v2 schemas of custom resources through these fields.
	crds.GenericAPIServer.StaticOpenAPISpec = cached.Static(openapi.EmptyV2(), "empty")
	crds.GenericAPIServer.OpenAPIVersionedService = s.openapi.V2
	definitions := crds.Informers.Apiextensions().V1().CustomResourceDefinitions().Informer()
	err = s.handleDefinitions(definitions, s.openapi.CRDHandler())
	return crds, errors.Join(err, definitions.SetTransform(s.config.skipCreateDelay))
}

// handleDefinitions adds a handler of CRDs. The start waits until it has seen the existing ones.
func (s *Server) handleDefinitions(definitions cache.SharedIndexInformer, handler cache.ResourceEventHandler) error {
	registration, err := definitions.AddEventHandler(handler)
	if err == nil {
		s.definitionHandlers = append(s.definitionHandlers, registration.HasSyncedChecker())
	}
	return err
}

// definitionStorage configures the storage of CustomResourceDefinition objects.
type definitionStorage struct{ b *registry.Backend }

func (d definitionStorage) GetRESTOptions(gr schema.GroupResource, _ runtime.Object) (generic.RESTOptions, error) {
	gv := apiextensionsv1.SchemeGroupVersion
	encode := runtime.NewMultiGroupVersioner(gv, schema.GroupKind{Group: gv.Group})
	return d.b.Options(gr, gr.Group+"/"+gr.Resource, definitionCodec{extensionserver.Codecs.LegacyCodec(gv)}, encode, false), nil
}

// definitionCodec reads an empty conversionReviewVersions as absent. Upstream stores definitions as v1beta1, which omits it.
type definitionCodec struct{ runtime.Codec }

func (c definitionCodec) Decode(data []byte, defaults *schema.GroupVersionKind, into runtime.Object) (runtime.Object, *schema.GroupVersionKind, error) {
	obj, kind, err := c.Codec.Decode(data, defaults, into)
	if crd, ok := obj.(*apiextensions.CustomResourceDefinition); ok && crd.Spec.Conversion != nil && len(crd.Spec.Conversion.ConversionReviewVersions) == 0 {
		crd.Spec.Conversion.ConversionReviewVersions = nil
	}
	return obj, kind, err
}

// customStorage configures the storage of custom resources.
type customStorage struct{ b *registry.Backend }

func (c customStorage) GetRESTOptions(gr schema.GroupResource, _ runtime.Object) (generic.RESTOptions, error) {
	return c.b.CustomOptions(gr, customKey(gr)), nil
}

// customKey returns the etcd key of a custom resource, which matches upstream's.
func customKey(gr schema.GroupResource) string { return gr.Group + "/" + gr.Resource }

// watchCustomGroups keeps custom resource groups up to date in legacy discovery (/apis), because the apiextensions
// server only maintains aggregated discovery. It calls changed() after every CRD change.
func (s *Server) watchCustomGroups(changed func()) error {
	own := apiextensionsv1.SchemeGroupVersion
	s.generic.DiscoveryGroupManager.AddGroup(newAPIGroup(own.Group, []string{own.Version}))
	informer := s.crds.Informers.Apiextensions().V1().CustomResourceDefinitions()
	update := func() {
		if all, err := informer.Lister().List(labels.Everything()); err == nil { // an in-memory lister never fails
			s.groups.set(fromCustomResources, customGroups(all))
			changed()
		}
	}
	return s.handleDefinitions(informer.Informer(), cache.ResourceEventHandlerFuncs{
		AddFunc: func(any) { update() }, UpdateFunc: func(any, any) { update() }, DeleteFunc: func(any) { update() },
	})
}

// customGroups maps the group of each established CRD to its served versions, preferred version first.
func customGroups(crds []*apiextensionsv1.CustomResourceDefinition) map[string][]string {
	groups := map[string][]string{}
	for _, crd := range crds {
		established := slices.ContainsFunc(crd.Status.Conditions, func(c apiextensionsv1.CustomResourceDefinitionCondition) bool {
			return c.Type == apiextensionsv1.Established && c.Status == apiextensionsv1.ConditionTrue
		})
		for _, v := range crd.Spec.Versions {
			if established && v.Served && !slices.Contains(groups[crd.Spec.Group], v.Name) {
				groups[crd.Spec.Group] = append(groups[crd.Spec.Group], v.Name)
			}
		}
	}
	for _, versions := range groups {
		slices.SortFunc(versions, newestVersionFirst)
	}
	return groups
}
