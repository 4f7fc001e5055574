package template

import (
	"fmt"
	"maps"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/proa-project/proa/internal/cluster/state/host"
	"github.com/proa-project/proa/internal/config"
	"github.com/proa-project/proa/internal/config/cidrs"
	"github.com/proa-project/proa/internal/config/layout"
)

// stageAddresses moves the copy out of the ranges that lead from the host to something else, such as its template.
func stageAddresses(c config.Config, staging layout.Layout, cluster config.Cluster, all objects) (warnings []string, err error) {
	var further []netip.Prefix // of users' ServiceCIDRs
	for o := range each[*networkingv1.ServiceCIDR](all) {
		if o.Name == cidrs.RecordName {
			cluster.Ranges = cidrs.Published(cluster.Ranges, o)
		}
		for _, text := range o.Spec.CIDRs {
			if p, err := netip.ParsePrefix(text); err == nil {
				further = append(further, p)
			}
		}
	}

	var moves cidrs.Moves
	err = host.ReserveRanges(c.Layout, func(taken host.TakenRanges) (_ config.Cluster, err error) {
		taken.Listed = append(taken.Listed, cluster.FormerRanges...)
		requested, err := requestedMoves(c, cluster.Ranges)
		if err == nil {
			moves, err = chooseMoves(slices.Concat(cluster.Ranges.All(), further), requested, taken)
		}
		cluster = moveCluster(cluster, moves)
		return cluster, err
	})
	if err != nil {
		return nil, err
	}

	if stored := storedServiceIPs(all, moves); len(stored) > 0 {
		warnings = append(warnings, "the copy's Services have other addresses, but these objects have the template's: "+list(stored))
	}
	renumber(all, moves)
	return warnings, cluster.Save(staging.Cluster())
}

// requestedMoves returns those of --cluster-cidr and --service-cidr.
func requestedMoves(c config.Config, old cidrs.Ranges) (cidrs.Moves, error) {
	moves := cidrs.Moves{}
	for _, ranges := range [][2][]netip.Prefix{{old.Clusters(), c.ClusterCIDRs}, {old.Services(), c.ServiceCIDRs}} {
		for _, to := range ranges[1] {
			from := cidrs.InFamily(ranges[0], to.Addr())
			if from.Bits() != to.Bits() || to != to.Masked() {
				return nil, fmt.Errorf("%s must be a range of the same family and size as the template's %s", to, cidrs.Join(ranges[0]))
			}
			moves[from] = to
		}
	}
	return moves, nil
}

// chooseMoves completes the requested moves with one for each range that is reachable.
func chooseMoves(ranges []netip.Prefix, requested cidrs.Moves, taken host.TakenRanges) (cidrs.Moves, error) {
	moves := cidrs.Moves{}
	used := slices.Concat(taken.Reachable, taken.Listed, ranges)
	for from, to := range requested {
		if from == to && !slices.ContainsFunc(taken.Reachable, to.Overlaps) {
			continue
		}
		if slices.ContainsFunc(used, to.Overlaps) {
			return nil, fmt.Errorf("%s is in use on this host: leave out --cluster-cidr and --service-cidr to get free ranges", to)
		}
		moves[from], used = to, append(used, to)
	}

	// A ServiceCIDR may lie within a wider one, and then moves with it.
	for _, from := range slices.SortedStableFunc(slices.Values(ranges), func(a, b netip.Prefix) int { return a.Bits() - b.Bits() }) {
		if moves.Prefix(from) != from || !slices.ContainsFunc(taken.Reachable, from.Overlaps) {
			continue
		}
		to, err := cidrs.Free(from, used)
		if err != nil {
			return nil, err
		}
		moves[from], used = to, append(used, to)
	}
	return moves, nil
}

func moveCluster(c config.Cluster, moves cidrs.Moves) config.Cluster {
	c.Ranges = moves.Ranges(c.Ranges)
	c.Pods = moves.Prefix(c.Pods)
	c.SecondPods = moves.Prefix(c.SecondPods)
	c.FormerRanges = slices.Concat(c.FormerRanges, slices.SortedFunc(maps.Keys(moves), netip.Prefix.Compare))
	c.OwnRanges = true
	return c
}

// renumber changes the addresses in the fields of built-in kinds.
func renumber(all objects, moves cidrs.Moves) {
	renamed := objects{}
	for key, object := range all {
		for _, field := range addressFields(object) {
			*field = moves.Text(*field)
		}

		switch o := object.(type) {
		case *v1.Node:
			renumberAnnotations(o.Annotations, moves)
		case *networkingv1.ServiceCIDR:
			renumberAnnotations(o.Annotations, moves)
		case *networkingv1.IPAddress:
			delete(all, key)
			renamed[key[:strings.LastIndex(key, "/")+1]+o.Name] = o
		}
	}
	maps.Copy(all, renamed)
}

func renumberAnnotations(annotations map[string]string, moves cidrs.Moves) {
	for key, value := range annotations {
		if strings.HasPrefix(key, "proa.dev/") {
			parts := strings.Split(value, ",")
			for i := range parts {
				parts[i] = moves.Text(parts[i])
			}
			annotations[key] = strings.Join(parts, ",")
		}
	}
}

// addressFields returns the fields of an object that may have an address or a range of the cluster.
func addressFields(object runtime.Object) (fields []*string) {
	addAll := func(texts []string) {
		for i := range texts {
			fields = append(fields, &texts[i])
		}
	}
	addPeers := func(peers []networkingv1.NetworkPolicyPeer) {
		for _, peer := range peers {
			if peer.IPBlock != nil {
				fields = append(fields, &peer.IPBlock.CIDR)
				addAll(peer.IPBlock.Except)
			}
		}
	}

	switch o := object.(type) {
	case *v1.Node:
		fields = append(fields, &o.Spec.PodCIDR)
		addAll(o.Spec.PodCIDRs)
		for i := range o.Status.Addresses {
			fields = append(fields, &o.Status.Addresses[i].Address)
		}
	case *v1.Pod:
		fields = append(fields, &o.Status.PodIP, &o.Status.HostIP)
		for i := range o.Status.PodIPs {
			fields = append(fields, &o.Status.PodIPs[i].IP)
		}
		for i := range o.Status.HostIPs {
			fields = append(fields, &o.Status.HostIPs[i].IP)
		}
	case *v1.Service:
		fields = append(fields, &o.Spec.ClusterIP, &o.Spec.LoadBalancerIP)
		addAll(o.Spec.ClusterIPs)
		addAll(o.Spec.ExternalIPs)
		addAll(o.Spec.LoadBalancerSourceRanges)
		for i := range o.Status.LoadBalancer.Ingress {
			fields = append(fields, &o.Status.LoadBalancer.Ingress[i].IP)
		}
	case *v1.Endpoints:
		for _, subset := range o.Subsets {
			for _, addresses := range [][]v1.EndpointAddress{subset.Addresses, subset.NotReadyAddresses} {
				for i := range addresses {
					fields = append(fields, &addresses[i].IP)
				}
			}
		}
	case *discoveryv1.EndpointSlice:
		for _, endpoint := range o.Endpoints {
			addAll(endpoint.Addresses)
		}
	case *networkingv1.Ingress:
		for i := range o.Status.LoadBalancer.Ingress {
			fields = append(fields, &o.Status.LoadBalancer.Ingress[i].IP)
		}
	case *networkingv1.IPAddress:
		fields = append(fields, &o.Name)
	case *networkingv1.ServiceCIDR:
		addAll(o.Spec.CIDRs)
	case *networkingv1.NetworkPolicy:
		for _, rule := range o.Spec.Ingress {
			addPeers(rule.From)
		}
		for _, rule := range o.Spec.Egress {
			addPeers(rule.To)
		}
	}
	return fields
}

// storedServiceIPs names the ConfigMaps, Secrets, pods and applied manifests of Services that have the IPv4 address of a
// Service which is about to move.
func storedServiceIPs(all objects, moves cidrs.Moves) (names []string) {
	moving := sets.New[string]()
	for s := range each[*v1.Service](all) {
		moving.Insert(slices.DeleteFunc(slices.Clone(s.Spec.ClusterIPs), func(ip string) bool { return moves.Text(ip) == ip })...)
	}
	address := regexp.MustCompile(`\d+\.\d+\.\d+\.\d+`)
	stores := func(text string) bool { return moving.HasAny(address.FindAllString(text, -1)...) }

	for m := range each[*v1.ConfigMap](all) {
		if stores(fmt.Sprint(m.Data)) {
			names = append(names, "ConfigMap "+m.Namespace+"/"+m.Name)
		}
	}
	for s := range each[*v1.Secret](all) {
		if stores(fmt.Sprintf("%s", s.Data)) {
			names = append(names, "Secret "+s.Namespace+"/"+s.Name)
		}
	}
	for pod := range each[*v1.Pod](all) {
		if stores(pod.Spec.String()) {
			names = append(names, "pod "+pod.Namespace+"/"+pod.Name)
		}
	}
	for s := range each[*v1.Service](all) {
		if stores(s.Annotations[v1.LastAppliedConfigAnnotation]) {
			names = append(names, "the manifest of Service "+s.Namespace+"/"+s.Name)
		}
	}
	return names
}
