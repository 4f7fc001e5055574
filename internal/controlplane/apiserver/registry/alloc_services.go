package registry

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/validation/path"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apimachinery/pkg/util/validation/field"
	genericregistry "k8s.io/apiserver/pkg/registry/generic/registry"
	"k8s.io/apiserver/pkg/util/dryrun"

	"github.com/proa-project/proa/internal/controlplane/apiserver/core"
	"github.com/proa-project/proa/internal/controlplane/apiserver/meta"
)

// ServiceAllocator allocates and releases addresses and ports as Service objects are written.
type ServiceAllocator struct {
	Addresses *AddressAllocator
	Ports     *PortAllocator
	Families  []corev1.IPFamily // the cluster's IP families, primary first
	Log       *slog.Logger
	// Reserved reports whether the existing allocation of ip was made for Service s, in which case s may reuse it.
	Reserved func(ctx context.Context, ip netip.Addr, s *corev1.Service) bool
}

// releaseTimeout bounds the release of addresses and ports. The release does not use the request's context, which may
// already be canceled.
const releaseTimeout = 10 * time.Second

// BeginCreate allocates the cluster IPs and node ports of a new Service.
func (a *ServiceAllocator) BeginCreate(
	ctx context.Context, obj runtime.Object, o *metav1.CreateOptions,
) (genericregistry.FinishFunc, error) {
	s := obj.(*corev1.Service)
	if s.Name == "" || len(path.IsValidPathSegmentName(s.Name)) > 0 {
		// Allocate nothing for an invalid name. Validation runs next and rejects the Service.
		return func(context.Context, bool) {}, nil
	}
	core.SyncClusterIPs(s, nil)
	return a.begin(ctx, s, nil, dryrun.IsDryRun(o.DryRun))
}

// BeginUpdate allocates the addresses and ports that an update adds to a Service. Addresses and ports that the update
// removes are released once the object is stored.
func (a *ServiceAllocator) BeginUpdate(
	ctx context.Context, obj, old runtime.Object, o *metav1.UpdateOptions,
) (genericregistry.FinishFunc, error) {
	s, was := obj.(*corev1.Service), old.(*corev1.Service)
	core.KeepAllocated(s, was)
	core.SyncClusterIPs(s, was)
	return a.begin(ctx, s, was, dryrun.IsDryRun(o.DryRun))
}

// AfterDelete releases everything that a deleted service used.
func (a *ServiceAllocator) AfterDelete(obj runtime.Object, o *metav1.DeleteOptions) {
	if dryrun.IsDryRun(o.DryRun) {
		return
	}
	t := &allocTransaction{a: a}
	s := obj.(*corev1.Service)
	t.freed.ips, t.freed.ports = addressesOf(s), portsOf(s)
	t.finish(context.Background(), true)
}

// allocTransaction records the addresses and ports that one Service write allocates and frees.
type allocTransaction struct {
	a            *ServiceAllocator
	taken, freed holding
}

type holding struct {
	ips   []string
	ports []int
}

func (a *ServiceAllocator) begin(ctx context.Context, s, old *corev1.Service, dry bool) (genericregistry.FinishFunc, error) {
	if errs := core.ResolveFamilies(s, old, a.Families); len(errs) > 0 {
		return nil, invalid(s, errs)
	}
	t := &allocTransaction{a: a}
	if err := t.allocate(ctx, s, old, dry); err != nil {
		t.finish(ctx, false)
		return nil, err
	}
	if old != nil {
		t.freed = freedBy(s, old)
	}
	if dry {
		return func(context.Context, bool) {}, nil
	}
	return t.finish, nil
}

// freedBy returns what a Service has used, and no longer does.
func freedBy(s, old *corev1.Service) holding {
	now := holding{addressesOf(s), portsOf(s)}
	return holding{
		ips:   slices.DeleteFunc(addressesOf(old), func(ip string) bool { return slices.Contains(now.ips, ip) }),
		ports: slices.DeleteFunc(portsOf(old), func(p int) bool { return slices.Contains(now.ports, p) }),
	}
}

// finish completes a Service write. On success it releases the addresses and ports that the Service no longer uses. On
// failure it releases those that were allocated for the write.
func (t *allocTransaction) finish(_ context.Context, success bool) {
	h := t.taken
	if success {
		h = t.freed
	}
	if len(h.ips) == 0 && len(h.ports) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), releaseTimeout)
	defer cancel()
	if err := errors.Join(t.a.Addresses.Release(ctx, h.ips...), t.a.Ports.Release(ctx, h.ports...)); err != nil {
		t.a.Log.Error("Failed to release a Service's cluster IPs or node ports", "ips", h.ips, "ports", h.ports, "err", err)
	}
}

func (t *allocTransaction) allocate(ctx context.Context, s, old *corev1.Service, dry bool) error {
	if err := t.allocateAddresses(ctx, s, old, dry); err != nil {
		return err
	}
	if !core.NeedsNodePorts(s) && !core.NeedsHealthPort(s) {
		return nil
	}
	return t.allocatePorts(ctx, s, old, dry)
}

func (t *allocTransaction) allocateAddresses(ctx context.Context, s, old *corev1.Service, dry bool) error {
	if !core.NeedsClusterIP(s) {
		return nil
	}
	if s.Spec.ClusterIP == corev1.ClusterIPNone {
		s.Spec.ClusterIPs = []string{corev1.ClusterIPNone}
		return nil
	}
	var had []string
	if old != nil {
		had = addressesOf(old)
	}
	for i, family := range s.Spec.IPFamilies {
		if i < len(s.Spec.ClusterIPs) && s.Spec.ClusterIPs[i] != "" {
			if err := t.allocateAddress(ctx, s, s.Spec.ClusterIPs[i], had, dry); err != nil {
				return err
			}
			continue
		}
		ip, err := t.a.Addresses.AllocateAny(ctx, family == corev1.IPv4Protocol, s, dry)
		if errors.Is(err, errRangeFull) {
			return apierrors.NewInternalError(fmt.Errorf("failed to allocate a serviceIP for Service %q: %w", s.Name, err))
		}
		if err != nil {
			return invalid(s, field.ErrorList{field.Invalid(field.NewPath("spec", "clusterIPs"), s.Spec.ClusterIPs, fmt.Sprintf("failed to allocate IP: %v", err))})
		}
		t.recordAllocated(ip.String(), dry)
		if i < len(s.Spec.ClusterIPs) {
			s.Spec.ClusterIPs[i] = ip.String()
		} else {
			s.Spec.ClusterIPs = append(s.Spec.ClusterIPs, ip.String())
		}
	}
	if len(s.Spec.ClusterIPs) > 0 {
		s.Spec.ClusterIP = s.Spec.ClusterIPs[0]
	}
	return nil
}

func (t *allocTransaction) allocateAddress(ctx context.Context, s *corev1.Service, text string, had []string, dry bool) error {
	if slices.Contains(had, text) {
		return nil
	}
	ip, err := netip.ParseAddr(text)
	if err != nil {
		return nil // validation reports the malformed address later, with the right field path
	}
	if err := t.a.Addresses.Allocate(ctx, ip, s, dry); err != nil {
		if errors.Is(err, errAddressTaken) && t.a.Reserved(ctx, ip, s) {
			// Reuse the existing allocation, but leave it out of the transaction so that a rollback does not release
			// it.
			return nil
		}
		return invalid(s, field.ErrorList{field.Invalid(field.NewPath("spec", "clusterIPs"), s.Spec.ClusterIPs, fmt.Sprintf("failed to allocate IP %v: %v", text, err))})
	}
	t.recordAllocated(ip.String(), dry)
	return nil
}

func (t *allocTransaction) recordAllocated(ip string, dry bool) {
	if !dry {
		t.taken.ips = append(t.taken.ips, ip)
	}
}

// allocatePorts allocates the node ports and the health check port.
func (t *allocTransaction) allocatePorts(ctx context.Context, s, old *corev1.Service, dry bool) error {
	requested := s.Spec.DeepCopy()
	taken, err := t.a.Ports.Allocate(ctx, s.Namespace+"/"+s.Name, dry, func(allocate allocator) error {
		copy(s.Spec.Ports, requested.Ports)
		s.Spec.HealthCheckNodePort = requested.HealthCheckNodePort
		if core.NeedsNodePorts(s) {
			if err := chooseNodePorts(s, old, allocate); err != nil {
				return err
			}
		}
		return chooseHealthPort(s, old, allocate)
	})
	if !dry {
		t.taken.ports = taken
	}
	return err
}

// chooseNodePorts assigns the Service's node ports. Two Service ports with different protocols may share a node port.
func chooseNodePorts(s, old *corev1.Service, allocate allocator) error {
	have := sets.Set[int]{}
	if old != nil {
		have.Insert(portsOf(old)...)
	}
	// Node port by Service port number, so that TCP and UDP ports with the same number can share a node port.
	byPort := map[int32]int32{}
	used := sets.Set[corev1.ServicePort]{}            // the (Protocol, NodePort) pairs assigned so far
	for _, p := range slices.Backward(s.Spec.Ports) { // a new Service also shares a node port that a later entry requests
		if old == nil && p.NodePort != 0 {
			byPort[p.Port] = p.NodePort
			used.Insert(corev1.ServicePort{Protocol: p.Protocol, NodePort: p.NodePort})
		}
	}
	for i := range s.Spec.Ports {
		p := &s.Spec.Ports[i]
		switch shared := byPort[p.Port]; {
		case p.NodePort == 0 && !core.WantsNodePorts(s):
			continue
		case p.NodePort == 0 && shared != 0 && !used.Has(corev1.ServicePort{Protocol: p.Protocol, NodePort: shared}):
			p.NodePort = shared
		}
		if !have.Has(int(p.NodePort)) {
			port, err := allocate(int(p.NodePort))
			if err != nil && p.NodePort != 0 {
				return invalid(s, field.ErrorList{field.Invalid(field.NewPath("spec", "ports").Index(i).Child("nodePort"), p.NodePort, err.Error())})
			}
			if err != nil {
				return apierrors.NewInternalError(fmt.Errorf("failed to allocate a nodePort: %w", err))
			}
			have.Insert(port)
			p.NodePort = int32(port)
		}
		byPort[p.Port] = p.NodePort
		used.Insert(corev1.ServicePort{Protocol: p.Protocol, NodePort: p.NodePort})
	}
	return nil
}

func chooseHealthPort(s, old *corev1.Service, allocate allocator) error {
	if !core.NeedsHealthPort(s) {
		return nil
	}
	if old != nil && core.NeedsHealthPort(old) {
		return nil // validation rejects a change
	}
	port, err := allocate(int(s.Spec.HealthCheckNodePort))
	if err != nil {
		return apierrors.NewInternalError(fmt.Errorf("failed to allocate requested HealthCheck NodePort %v: %w", s.Spec.HealthCheckNodePort, err))
	}
	s.Spec.HealthCheckNodePort = int32(port)
	return nil
}

func addressesOf(s *corev1.Service) (ips []string) {
	if !core.NeedsClusterIP(s) || core.Headless(s) {
		return nil
	}
	for _, text := range s.Spec.ClusterIPs {
		if ip, err := netip.ParseAddr(text); err == nil {
			ips = append(ips, ip.String())
		}
	}
	return ips
}

func portsOf(s *corev1.Service) (ports []int) {
	if core.NeedsNodePorts(s) {
		seen := meta.Seen[int]{}
		for _, p := range s.Spec.Ports {
			if n := int(p.NodePort); n != 0 && !seen.Again(n) {
				ports = append(ports, n)
			}
		}
	}
	if n := int(s.Spec.HealthCheckNodePort); n != 0 && core.NeedsHealthPort(s) {
		ports = append(ports, n)
	}
	return ports
}

// Owners returns the node ports of all services with their owners.
func Owners(services []*corev1.Service) map[int]string {
	owners := map[int]string{}
	for _, s := range services {
		for _, p := range portsOf(s) {
			owners[p] = s.Namespace + "/" + s.Name
		}
	}
	return owners
}

func invalid(s *corev1.Service, errs field.ErrorList) error {
	return apierrors.NewInvalid(schema.GroupKind{Kind: "Service"}, s.Name, errs)
}
