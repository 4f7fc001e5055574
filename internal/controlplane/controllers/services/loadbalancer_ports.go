package services

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/types"
)

// sharedPort is a port at the nodes' addresses of one IP family. Every node serves every Service, so it can belong to only
// one Service.
type sharedPort struct {
	number   int32
	protocol v1.Protocol
	family   v1.IPFamily
}

func (p sharedPort) key() string { return fmt.Sprint(p.number, "/", p.protocol, "/", p.family) }

func sharedPortsOf(s *v1.Service) (ports []sharedPort) {
	for _, p := range s.Spec.Ports {
		for _, family := range s.Spec.IPFamilies {
			ports = append(ports, sharedPort{p.Port, p.Protocol, family})
		}
	}
	return ports
}

// rivalsOf returns the Services that can decide who gets the ports: those that want one of them, the rivals of those, and
// so on. wanting returns the Services that want a port.
func rivalsOf(ports []sharedPort, wanting func(sharedPort) []*v1.Service) (rivals []*v1.Service) {
	visited, found := map[sharedPort]bool{}, map[types.UID]bool{}
	for i := 0; i < len(ports); i++ {
		if visited[ports[i]] {
			continue
		}
		visited[ports[i]] = true

		for _, s := range wanting(ports[i]) {
			if !found[s.UID] {
				found[s.UID] = true
				rivals = append(rivals, s)
				ports = append(ports, sharedPortsOf(s)...)
			}
		}
	}
	return rivals
}

// tenure is the strength of a Service's claim to its ports on the nodes' addresses. The lowest value wins.
type tenure int

const (
	holding tenure = iota
	undecided
	displaced
)

func standingOf(s *v1.Service) tenure {
	switch c := meta.FindStatusCondition(s.Status.Conditions, assignedCondition); {
	case c == nil:
		return undecided
	case c.Reason == reasonConflict || c.Reason == reasonDedicated:
		return displaced
	}
	return holding
}

// portConflict is the reason why a Service does not get its ports.
type portConflict struct {
	port   sharedPort
	holder *v1.Service
}

// String returns "" for the zero value.
func (c portConflict) String() string {
	if c.holder == nil {
		return ""
	}
	return fmt.Sprintf("port %d/%s is used by the load balancer of Service %s/%s",
		c.port.number, c.port.protocol, c.holder.Namespace, c.holder.Name)
}

// conflictsAmong returns the Services that lose a port to one of better standing, or to an older one of the same.
//
// A displaced Service counts only if it is about to get its ports. The oldest thus succeeds a deleted holder, whichever is
// reconciled first.
func conflictsAmong(rivals []*v1.Service) map[types.UID]portConflict {
	conflicts, holders := map[types.UID]portConflict{}, map[sharedPort]*v1.Service{}
	for _, s := range slices.SortedFunc(slices.Values(rivals), compareClaims) {
		ports := sharedPortsOf(s)
		if i := slices.IndexFunc(ports, func(p sharedPort) bool { return holders[p] != nil }); i >= 0 {
			conflicts[s.UID] = portConflict{ports[i], holders[ports[i]]}
			if standingOf(s) == displaced {
				continue
			}
		}
		for _, p := range ports {
			holders[p] = cmp.Or(holders[p], s)
		}
	}
	return conflicts
}

// unsettled returns the Services whose status does not reflect the conflicts among them. That of one without any address
// names the holder, so it always counts.
func unsettled(rivals []*v1.Service) []*v1.Service {
	conflicts := conflictsAmong(rivals)
	return slices.DeleteFunc(slices.Clone(rivals), func(s *v1.Service) bool {
		_, loses := conflicts[s.UID]
		if loses {
			return standingOf(s) == displaced && len(s.Status.LoadBalancer.Ingress) > 0
		}
		return standingOf(s) != displaced
	})
}

func compareClaims(a, b *v1.Service) int {
	return cmp.Or(cmp.Compare(standingOf(a), standingOf(b)), compareAge(a, b))
}

func compareAge(a, b *v1.Service) int {
	return cmp.Or(a.CreationTimestamp.Compare(b.CreationTimestamp.Time), strings.Compare(a.Namespace, b.Namespace),
		strings.Compare(a.Name, b.Name))
}
