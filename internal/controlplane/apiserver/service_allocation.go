package apiserver

import (
	"context"
	"net/netip"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	clientscheme "k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/tools/events"

	"github.com/proa-project/proa/internal/controlplane/apiserver/objects"
	"github.com/proa-project/proa/internal/controlplane/apiserver/registry"
	"github.com/proa-project/proa/internal/kube/etcdrecord"
	"github.com/proa-project/proa/internal/sys/pace"
)

const nodePortsKey = etcdrecord.APIPrefix + "/proa/nodeports"

type serviceAllocation struct {
	*registry.ServiceAllocator
	store *registry.Store
}

func (s *Server) serviceAllocation() serviceAllocation {
	ports := &registry.PortAllocator{Client: s.config.Etcd, Key: nodePortsKey, First: s.config.NodePorts.First, Last: s.config.NodePorts.Last}
	a := &registry.ServiceAllocator{
		Addresses: &registry.AddressAllocator{Objects: addressObjects{storeClient{s}}, Ranges: s.serviceRanges},
		Ports:     ports,
		Families:  families(s.config.ServiceCIDRs),
		Log:       s.log,
		Reserved:  s.isReservedForKubernetes,
	}
	s.repairer = &registry.AllocationRepairer{Services: a, Store: addressObjects{storeClient{s}}}
	return serviceAllocation{a, s.stores["services"]}
}

func families(ranges []netip.Prefix) (out []corev1.IPFamily) {
	for _, r := range ranges {
		if r.Addr().Is4() {
			out = append(out, corev1.IPv4Protocol)
		} else {
			out = append(out, corev1.IPv6Protocol)
		}
	}
	return out
}

// serviceRanges returns the configured service ranges and those of ServiceCIDR objects
// that are ready.
func (s *Server) serviceRanges(ctx context.Context) ([]netip.Prefix, error) {
	ranges := slices.Clone(s.config.ServiceCIDRs)
	cidrs, err := list[*networkingv1.ServiceCIDR](ctx, s, "servicecidrs.networking.k8s.io", "")
	if err != nil {
		return nil, err
	}
	for _, c := range cidrs {
		if c.DeletionTimestamp != nil || slices.ContainsFunc(c.Status.Conditions, func(c metav1.Condition) bool {
			return c.Type == networkingv1.ServiceCIDRConditionReady && c.Status == metav1.ConditionFalse
		}) {
			continue
		}
		for _, text := range c.Spec.CIDRs {
			if p, err := netip.ParsePrefix(text); err == nil && !slices.Contains(ranges, p) {
				ranges = append(ranges, p)
			}
		}
	}
	return ranges, nil
}

// isReservedForKubernetes reports whether svc is the "kubernetes" Service and ip is already allocated to it. This
// happens if another server allocated ip, or after a crash. The caller then reuses the allocation, so that startup need
// not wait for the periodic leak cleanup.
func (s *Server) isReservedForKubernetes(ctx context.Context, ip netip.Addr, svc *corev1.Service) bool {
	return svc.Namespace == metav1.NamespaceDefault && svc.Name == kubernetesName && s.isAllocatedTo(ctx, ip, svc)
}

func (s *Server) isAllocatedTo(ctx context.Context, ip netip.Addr, svc *corev1.Service) bool {
	have, err := objects.GetLatest[*networkingv1.IPAddress](ctx, s.stores[addressesResource], "", ip.String())
	return err == nil && *have.Spec.ParentRef == networkingv1.ParentReference{Resource: "services", Namespace: svc.Namespace, Name: svc.Name}
}

const (
	// firstRepairDelay postpones the first check for leaked or missing cluster IP and node port allocations, so that
	// the check does not slow down startup.
	firstRepairDelay = 10 * time.Second
	// repairInterval is the time between repairs of Service allocations. It must exceed the request timeout plus the
	// time for a rollback, so that an in-flight request's allocation is not mistaken for a leak.
	repairInterval = 2 * time.Minute
)

// maintainAllocations periodically repairs cluster IP and node port allocations until ctx is canceled.
func (s *Server) maintainAllocations(ctx context.Context) {
	stop := s.recordRepairs(ctx, s.repairer)
	defer stop()
	for delay := firstRepairDelay; pace.Sleep(ctx, delay); delay = repairInterval {
		if err := s.repairer.Repair(ctx); err != nil && ctx.Err() == nil {
			s.log.Warn("Cluster IP and node port allocations could not be repaired", "err", err)
		}
	}
}

// recordRepairs gives r its event recorders, which work until ctx is canceled. The caller must then call stop.
func (s *Server) recordRepairs(ctx context.Context, r *registry.AllocationRepairer) (stop func()) {
	broadcaster := events.NewBroadcaster(&events.EventSinkImpl{Interface: s.client.EventsV1()})
	_ = broadcaster.StartRecordingToSinkWithContext(ctx) // fails only after Shutdown
	r.AddressEvents = broadcaster.NewRecorder(clientscheme.Scheme, "ipallocator-repair-controller")
	r.PortEvents = broadcaster.NewRecorder(clientscheme.Scheme, "portallocator-repair-controller")
	return broadcaster.Shutdown
}

// addressObjects records allocated cluster addresses as IPAddress objects.
type addressObjects struct{ d storeClient }

const addressesResource = "ipaddresses.networking.k8s.io"

func (a addressObjects) Create(ctx context.Context, obj *networkingv1.IPAddress, o *metav1.CreateOptions) error {
	_, err := a.d.create(ctx, addressesResource, obj, o)
	return err
}

func (a addressObjects) Delete(ctx context.Context, name string) error {
	return a.d.delete(ctx, addressesResource, "", name)
}

func (a addressObjects) DeleteUnchanged(ctx context.Context, obj *networkingv1.IPAddress) error {
	return a.d.deleteUnchanged(ctx, addressesResource, obj)
}

func (a addressObjects) ListAddresses(ctx context.Context) ([]*networkingv1.IPAddress, error) {
	return objects.ListLatest[*networkingv1.IPAddress](ctx, a.d.s.stores[addressesResource], "")
}

func (a addressObjects) ListServices(ctx context.Context) ([]*corev1.Service, error) {
	return objects.ListLatest[*corev1.Service](ctx, a.d.s.stores["services"], "")
}

func (a addressObjects) ListServiceCIDRs(ctx context.Context) ([]*networkingv1.ServiceCIDR, error) {
	return objects.ListLatest[*networkingv1.ServiceCIDR](ctx, a.d.s.stores["servicecidrs.networking.k8s.io"], "")
}
