package apiserver

import (
	"context"
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/proa-project/proa/internal/controlplane/apiserver/alloc"
	"github.com/proa-project/proa/internal/controlplane/apiserver/objects"
	"github.com/proa-project/proa/internal/controlplane/apiserver/registry"
)

const nodePortsKey = registry.Prefix + "/proa/nodeports"

type serviceAllocation struct {
	*alloc.Services
	store *registry.Store
}

func (s *Server) serviceAllocation() serviceAllocation {
	ports := &alloc.Ports{Client: s.config.Etcd, Key: nodePortsKey, First: s.config.NodePorts.First, Last: s.config.NodePorts.Last}
	a := &alloc.Services{
		Addresses: &alloc.Addresses{Objects: addressObjects{storeClient{s}}, Ranges: s.serviceRanges},
		Ports:     ports,
		Families:  families(s.config.ServiceCIDRs),
		Log:       s.log,
	}
	s.nodePorts = ports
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

// repairNodePorts reconciles the node port allocations with the Services. It does nothing with multiple servers,
// because another server may be creating a Service.
func (s *Server) repairNodePorts(ctx context.Context) error {
	if all, _ := s.serverAddresses(); len(all) > 1 {
		return nil
	}
	services, err := objects.List[*corev1.Service](ctx, s.stores["services"], "")
	if err != nil {
		return err
	}
	return s.nodePorts.Repair(ctx, alloc.Owners(services))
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
