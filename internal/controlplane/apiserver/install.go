package apiserver

import (
	"fmt"
	"path"
	"reflect"
	"slices"
	"time"

	apidiscoveryv2 "k8s.io/api/apidiscovery/v2"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apiserver/pkg/endpoints"
	"k8s.io/apiserver/pkg/endpoints/discovery"
	"k8s.io/apiserver/pkg/endpoints/discovery/aggregated"
	"k8s.io/apiserver/pkg/endpoints/request"
	"k8s.io/apiserver/pkg/registry/rest"
	genericserver "k8s.io/apiserver/pkg/server"

	"github.com/proa-project/proa/internal/controlplane/apiserver/emulation"
	"github.com/proa-project/proa/internal/controlplane/apiserver/quantities"
	"github.com/proa-project/proa/internal/controlplane/apiserver/registry"
)

// storageByPath holds the storage of one group version by path ("pods", "pods/log").
type storageByPath map[string]rest.Storage

// installGroups registers the routes and discovery of every group. It replaces GenericAPIServer.InstallAPIGroups, which
// always builds the OpenAPI models at startup.
func (s *Server) installGroups(c *genericserver.Config) error {
	all, err := s.newStorages()
	if err != nil {
		return err
	}
	s.storages, s.requestCodecs = all, quantities.NewCodecs(s.emulator.Codecs(s.scheme.Codecs, s.scheme.Scheme), s.scheme.Scheme)
	s.router.Hides, s.router.SeesHidden = s.emulator.Hides, emulation.SeesHidden
	for i, group := range groups {
		group.Versions = slices.Concat(group.Versions, s.emulator.BetaVersions(group.Name))
		if err := s.installGroup(c, group, all, groupPriorityBase+len(groups)-i); err != nil {
			return fmt.Errorf("API group %q: %w", group.Name, err)
		}
	}
	return nil
}

func (s *Server) installGroup(c *genericserver.Config, g registry.Group, all map[schema.GroupVersion]storageByPath, priority int) error {
	root, manager := genericserver.APIGroupPrefix, s.generic.AggregatedDiscoveryGroupManager
	if g.Name == "" {
		root, manager = genericserver.DefaultLegacyAPIPrefix, s.generic.AggregatedLegacyDiscoveryGroupManager
	}
	info := metav1.APIGroup{Name: g.Name}
	for i, version := range g.Versions {
		gv := schema.GroupVersion{Group: g.Name, Version: version}
		if len(all[gv]) == 0 {
			continue
		}
		v := s.groupVersion(c, gv, all)
		v.Root = root
		found, err := s.router.Install(s.generic.Handler.GoRestfulContainer, v)
		if err != nil {
			return err
		}
		if len(found) == 0 { // all are hidden
			continue
		}
		manager.AddGroupVersion(g.Name, apidiscoveryv2.APIVersionDiscovery{
			Freshness: apidiscoveryv2.DiscoveryFreshnessCurrent, Version: version, Resources: found,
		})
		own := publishedVersion{found, priority, len(g.Versions) - i}
		manager.SetGroupVersionPriority(metav1.GroupVersion(gv), own.groupPriority, own.versionPriority)
		s.builtinVersions[gv] = own
		info.Versions = append(info.Versions, metav1.GroupVersionForDiscovery{GroupVersion: gv.String(), Version: version})
	}
	if len(info.Versions) > 0 {
		info.PreferredVersion = info.Versions[0]
		s.installDiscovery(info)
	}
	return nil
}

// groupPriorityBase ranks the built-in groups above CRD and aggregated groups. Clients resolve a kind without a group
// to the highest-priority group that has the kind.
const groupPriorityBase = 17000

func (s *Server) installDiscovery(group metav1.APIGroup) {
	container := s.generic.Handler.GoRestfulContainer
	if group.Name == "" {
		addresses := discovery.DefaultAddresses{DefaultAddress: s.generic.ExternalAddress}
		legacy := discovery.NewLegacyRootAPIHandler(addresses, s.scheme.Codecs, genericserver.DefaultLegacyAPIPrefix)
		manager := s.generic.AggregatedLegacyDiscoveryGroupManager
		container.Add(aggregated.WrapAggregatedDiscoveryToHandler(legacy, manager, manager).
			GenerateWebService(genericserver.DefaultLegacyAPIPrefix, metav1.APIVersions{}))
		return
	}
	s.generic.DiscoveryGroupManager.AddGroup(group) // groups are listed in the order they are added
	container.Add(discovery.NewAPIGroupHandler(s.scheme.Codecs, group).WebService())
}

func (s *Server) groupVersion(c *genericserver.Config, gv schema.GroupVersion, all map[schema.GroupVersion]storageByPath) *endpoints.APIGroupVersion {
	served := map[string][]string{}
	for other, resources := range all {
		for name := range resources {
			if other.Group == gv.Group {
				served[name] = append(served[name], other.String())
			}
		}
	}
	return &endpoints.APIGroupVersion{
		Storage:                     all[gv],
		GroupVersion:                gv,
		AllServedVersionsByResource: served,
		OptionsExternalVersion:      &schema.GroupVersion{Version: "v1"},
		Serializer:                  s.requestCodecs,
		ParameterCodec:              s.scheme.Parameter,
		Typer:                       s.scheme,
		Creater:                     s.scheme,
		Convertor:                   s.scheme,
		ConvertabilityChecker:       s.scheme,
		Defaulter:                   s.scheme,
		Namer:                       runtime.Namer(meta.NewAccessor()),
		UnsafeConvertor:             patchConvertor{runtime.UnsafeObjectConvertor(s.scheme.Scheme)},
		TypeConverter:               s.emulator.TypeConverter(s.converter, s.scheme.Scheme),
		EquivalentResourceRegistry:  s.generic.EquivalentResourceRegistry,
		Authorizer:                  s.generic.Authorizer,
		Admit:                       c.AdmissionControl,
		MinRequestTimeout:           time.Duration(c.MinRequestTimeout) * time.Second,
		MaxRequestBodyBytes:         c.MaxRequestBodyBytes,
	}
}

// typeOf returns the Go type of a request's built-in resource or subresource, or nil.
func (s *Server) typeOf(info *request.RequestInfo) reflect.Type {
	storage := s.storages[schema.GroupVersion{Group: info.APIGroup, Version: info.APIVersion}][path.Join(info.Resource, info.Subresource)]
	if storage == nil {
		return nil
	}
	return reflect.TypeOf(storage.New()).Elem()
}
