package withdraw

import (
	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"

	"github.com/proa-project/proa/internal/kube/nodemeta"
	"github.com/proa-project/proa/internal/kube/standing"
)

// otherHostServes reports whether the cluster has a working node on another host. A local node does not know its own
// server, so for it that takes two nodes that are not local. One of those may have announced its stop already.
func otherHostServes(self string, nodes []*v1.Node, isSilent func(string) bool) bool {
	hosts, serving := 0, 0
	for _, n := range nodes {
		responds := nodemeta.IsReady(n) && !isSilent(n.Name)
		if n.Labels[nodemeta.LocalNode] != "" || n.Name != self && !responds {
			continue
		}
		hosts++
		if n.Name != self && !standing.IsStopping(n) {
			serving++
		}
	}
	return hosts >= 2 && serving >= 1
}

// survey reports whether any Service has ready pods both on this node and on one that can take over, and whether the
// controllers have yet to withdraw any of the former. serviceOf returns nil for an unknown Service.
func survey(
	self string, nodes standing.Table, all []*discovery.EndpointSlice, serviceOf func(namespace, name string) *v1.Service,
) (shared, pending bool) {
	own := map[types.NamespacedName][]discovery.Endpoint{}
	hasOthers := map[types.NamespacedName]bool{}
	for _, slice := range all {
		key := types.NamespacedName{Namespace: slice.Namespace, Name: slice.Labels[discovery.LabelServiceName]}
		for _, e := range slice.Endpoints {
			switch node := ptr.Deref(e.NodeName, ""); {
			case e.TargetRef == nil:
			case node != self && nodes[node].Standing == standing.Recovering: // as in a rolling reboot; its pod will be put back
				hasOthers[key] = true
			case !ptr.Deref(e.Conditions.Ready, true):
			case node == self:
				own[key] = append(own[key], e)
			case nodes[node].Standing < standing.Stopping:
				hasOthers[key] = true
			}
		}
	}

	for key, endpoints := range own {
		service := serviceOf(key.Namespace, key.Name)
		if service == nil || !hasOthers[key] {
			continue
		}
		shared = true
		for _, e := range endpoints {
			pending = pending || standing.Withdraws(service, e.Hostname != nil)
		}
	}
	return shared, pending
}
