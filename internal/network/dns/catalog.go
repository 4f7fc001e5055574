package dns

import (
	"net/netip"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	corelisters "k8s.io/client-go/listers/core/v1"
	"k8s.io/client-go/tools/cache"

	"github.com/proa-project/proa/internal/kube/informer"
)

// Catalog looks up cluster objects for a Zone. Callers must not modify the returned objects.
type Catalog interface {
	Namespace(name string) bool
	Service(namespace, name string) (*v1.Service, bool)
	Slices(namespace, service string) []*discovery.EndpointSlice
	// ServicesAt returns the Services with the given cluster IP. SlicesAt returns the EndpointSlices that contain the
	// given address.
	ServicesAt(netip.Addr) []*v1.Service
	SlicesAt(netip.Addr) []*discovery.EndpointSlice
}

// byAddress is the name of the indexes that this package adds to the shared informers.
const byAddress = "dns.address"

// informerCatalog is a Catalog backed by the shared informers.
type informerCatalog struct {
	namespaces corelisters.NamespaceLister
	services   corelisters.ServiceLister
	slicesOf   func(namespace, service string) []*discovery.EndpointSlice
	servicesAt func(address string) []*v1.Service
	slicesAt   func(address string) []*discovery.EndpointSlice
	synced     []cache.DoneChecker
}

var _ Catalog = (*informerCatalog)(nil)

func newCatalog(factory informer.Factory) (*informerCatalog, error) {
	services, slices := informer.Services(factory).Informer(), informer.EndpointSlices(factory).Informer()
	servicesAt, err := informer.Index(services, byAddress, serviceAddresses)
	if err != nil {
		return nil, err
	}
	slicesAt, err := informer.Index(slices, byAddress, sliceAddresses)
	if err != nil {
		return nil, err
	}
	slicesOf, err := informer.SlicesOfServices(slices)
	if err != nil {
		return nil, err
	}
	return &informerCatalog{
		namespaces: informer.Namespaces(factory).Lister(), services: informer.Services(factory).Lister(),
		slicesOf: slicesOf, servicesAt: servicesAt, slicesAt: slicesAt,
		synced: []cache.DoneChecker{informer.Namespaces(factory).Informer().HasSyncedChecker(), services.HasSyncedChecker(), slices.HasSyncedChecker()},
	}, nil
}

func serviceAddresses(s *v1.Service) (keys []string) {
	for _, ip := range s.Spec.ClusterIPs {
		if a, err := netip.ParseAddr(ip); err == nil {
			keys = append(keys, a.String())
		}
	}
	return keys
}

func sliceAddresses(s *discovery.EndpointSlice) (keys []string) {
	for i := range s.Endpoints {
		for _, ip := range s.Endpoints[i].Addresses {
			if a, err := netip.ParseAddr(ip); err == nil {
				keys = append(keys, a.String())
			}
		}
	}
	return keys
}

func (c *informerCatalog) Namespace(name string) bool {
	_, err := c.namespaces.Get(name)
	return err == nil
}

func (c *informerCatalog) Service(namespace, name string) (*v1.Service, bool) {
	s, err := c.services.Services(namespace).Get(name)
	return s, err == nil
}

func (c *informerCatalog) Slices(namespace, service string) []*discovery.EndpointSlice {
	return c.slicesOf(namespace, service)
}

func (c *informerCatalog) ServicesAt(a netip.Addr) []*v1.Service {
	return c.servicesAt(a.String())
}

func (c *informerCatalog) SlicesAt(a netip.Addr) []*discovery.EndpointSlice {
	return c.slicesAt(a.String())
}
