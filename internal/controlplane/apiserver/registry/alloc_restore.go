package registry

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/proa-project/proa/internal/controlplane/apiserver/core"
)

// Reclaim allocates the cluster IPs and node ports of restored Services. It replaces those that are taken or out of range, and
// reports each replacement. What is allocated to a Service of the same name counts as free, as IsOwn reports for an address,
// so a call can be repeated. The repairer releases what no Service comes to use.
type Reclaim struct {
	*ServiceAllocator
	IsOwn  func(context.Context, netip.Addr, *corev1.Service) bool
	Report func(s *corev1.Service, change string)
}

// Allocate first reserves the saved values of all Services, so that no replacement takes one of them.
func (r Reclaim) Allocate(ctx context.Context, services []*corev1.Service) error {
	var replacements []func() error
	for _, s := range services {
		if !core.NeedsClusterIP(s) || core.Headless(s) {
			continue
		}
		r.dropForeignFamilies(s)
		for i := range s.Spec.IPFamilies {
			if isKept, err := r.reserveAddress(ctx, s, i); err != nil {
				return fmt.Errorf("cluster IP of Service %s: %w", s.Name, err)
			} else if !isKept {
				replacements = append(replacements, func() error { return r.replaceAddress(ctx, s, i) })
			}
		}
	}

	for _, replace := range replacements {
		if err := replace(); err != nil {
			return err
		}
	}
	return r.allocatePorts(ctx, services)
}

// dropForeignFamilies leaves a Service one entry of ClusterIPs for each of its IP families that the cluster has.
func (r Reclaim) dropForeignFamilies(s *corev1.Service) {
	var families []corev1.IPFamily
	var ips []string
	for i, family := range s.Spec.IPFamilies {
		if !slices.Contains(r.Families, family) {
			r.Report(s, fmt.Sprintf("has no %s address, because the cluster has no such range", family))
			continue
		}
		families = append(families, family)
		ips = append(ips, "")
		if i < len(s.Spec.ClusterIPs) {
			ips[len(ips)-1] = s.Spec.ClusterIPs[i]
		}
	}

	if len(families) < len(s.Spec.IPFamilies) {
		s.Spec.IPFamilyPolicy = new(corev1.IPFamilyPolicySingleStack)
	}
	if len(families) == 0 {
		families = []corev1.IPFamily{r.Families[0]}
		ips = []string{""}
	}
	s.Spec.IPFamilies = families
	s.Spec.ClusterIPs = ips
	s.Spec.ClusterIP = ips[0]
}

func (r Reclaim) reserveAddress(ctx context.Context, s *corev1.Service, i int) (isKept bool, _ error) {
	ip, _ := netip.ParseAddr(s.Spec.ClusterIPs[i]) // the Service of a copy has none
	if !ip.IsValid() {
		return false, nil
	}
	switch err := r.Addresses.Allocate(ctx, ip, s, false); {
	case errors.Is(err, errAddressTaken):
		return r.IsOwn(ctx, ip, s), nil
	case errors.As(err, new(errNotInRange)):
		return false, nil
	default:
		return err == nil, err
	}
}

func (r Reclaim) replaceAddress(ctx context.Context, s *corev1.Service, i int) error {
	ip, err := r.Addresses.AllocateAny(ctx, s.Spec.IPFamilies[i] == corev1.IPv4Protocol, s, false)
	if err != nil {
		return fmt.Errorf("cluster IP of Service %s: %w", s.Name, err)
	}
	if saved := s.Spec.ClusterIPs[i]; saved != "" {
		r.Report(s, fmt.Sprintf("has the cluster IP %s, because %s is not available", ip, saved))
	}
	s.Spec.ClusterIPs[i] = ip.String()
	s.Spec.ClusterIP = s.Spec.ClusterIPs[0]
	return nil
}

// lostPort is a node port that a Service cannot have again.
type lostPort struct {
	service            *corev1.Service
	saved, replacement int
}

// allocatePorts takes one write for all Services, because each write encodes all ports.
func (r Reclaim) allocatePorts(ctx context.Context, services []*corev1.Service) error {
	var lost []lostPort
	err := r.Ports.update(ctx, false, func(used map[int]string) (isChanged bool, _ error) {
		lost = nil
		for _, s := range services {
			owner := s.Namespace + "/" + s.Name
			for _, port := range portsOf(s) {
				isChanged = true
				isFree := used[port] == "" || strings.HasPrefix(used[port], owner+" ")
				if isFree && r.Ports.First <= port && port <= r.Ports.Last {
					used[port] = uniqueOwner(owner)
				} else {
					lost = append(lost, lostPort{service: s, saved: port})
				}
			}
		}

		for i, l := range lost {
			if lost[i].replacement = r.Ports.randomFree(used); lost[i].replacement == 0 {
				return false, fmt.Errorf("node port of Service %s: %w", l.service.Name, errPortsFull)
			}
			used[lost[i].replacement] = uniqueOwner(l.service.Namespace + "/" + l.service.Name)
		}
		return isChanged, nil
	})
	if err != nil {
		return err
	}

	for _, l := range lost {
		r.Report(l.service, fmt.Sprintf("has the %s %d, because %d is not available", l.apply(), l.replacement, l.saved))
	}
	return nil
}

// apply changes the Service, and returns what the port is for.
func (l lostPort) apply() (purpose string) {
	spec := &l.service.Spec
	if int(spec.HealthCheckNodePort) == l.saved {
		spec.HealthCheckNodePort = int32(l.replacement)
		return "health check node port"
	}
	for i := range spec.Ports {
		if int(spec.Ports[i].NodePort) == l.saved {
			spec.Ports[i].NodePort = int32(l.replacement)
		}
	}
	return "node port"
}

// ReleaseReplaced releases what a Service used before a restore replaced it, and no longer does.
func (a *ServiceAllocator) ReleaseReplaced(ctx context.Context, s, old *corev1.Service) {
	t := &allocTransaction{a: a, freed: freedBy(s, old)}
	t.finish(ctx, true)
}
