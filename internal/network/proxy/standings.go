package proxy

import (
	"slices"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/tools/cache"
	"k8s.io/endpointslice/util"
	"k8s.io/utils/ptr"

	"github.com/proa-project/proa/internal/kube/standing"
)

// SetStandings replaces the standings of the other nodes. accused is set while another node reports this one, so that
// EndpointSlices may have withdrawn its pods.
func (p *Proxy) SetStandings(standings standing.Table, accused bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !standings.Equal(p.standings) || accused != p.accused {
		p.allChanged = p.allChanged || accused != p.accused
		p.standings = standings
		p.accused = accused
		p.notify()
	}
}

// servicesOn returns the keys of the Services with an endpoint on any of the nodes.
func (p *Proxy) servicesOn(nodes standing.Table) (keys []string) {
	if len(nodes) == 0 {
		return nil
	}
	for _, o := range p.slices.List() {
		isThere := func(e discovery.Endpoint) bool {
			one, ok := endpointAt(&e, 0)
			return ok && one.standingIn(nodes) != standing.Good
		}
		if slices.ContainsFunc(o.(*discovery.EndpointSlice).Endpoints, isThere) {
			keys = append(keys, serviceOf(o))
		}
	}
	return keys
}

func (e endpoint) standingIn(nodes standing.Table) standing.Standing {
	return nodes.Of(e.node, e.at.Addr())
}

// best returns the endpoints whose nodes have the best standing.
func (all endpoints) best(nodes standing.Table) endpoints {
	if len(nodes) == 0 {
		return all
	}
	best := standing.Silent
	for _, e := range all {
		best = min(best, e.standingIn(nodes))
	}
	return all.filter(func(e endpoint) bool { return e.standingIn(nodes) == best })
}

// anyResponds reports whether an endpoint that may get traffic is on a node that is not silent.
func (all endpoints) anyResponds(nodes standing.Table) bool {
	return slices.ContainsFunc(all, func(e endpoint) bool { return (e.ready || e.terminating) && e.standingIn(nodes) != standing.Silent })
}

// withOwnPods returns a Service's EndpointSlices, in which this node's ready pods are ready. The other nodes' reports say
// that they cannot reach these pods, which is no reason for this node not to use them.
func (p *Proxy) withOwnPods(s *v1.Service, all []*discovery.EndpointSlice) []*discovery.EndpointSlice {
	if !p.node.accused || len(s.Spec.Selector) == 0 {
		return all
	}
	for i, slice := range all {
		for j, e := range slice.Endpoints {
			if ptr.Deref(e.NodeName, "") != p.node.Name || e.TargetRef == nil || ptr.Deref(e.Conditions.Serving, true) {
				continue
			}
			pod, err := p.pods.Pods(slice.Namespace).Get(e.TargetRef.Name)
			if err != nil || pod.UID != e.TargetRef.UID || !isServing(pod) {
				continue
			}

			if all[i] == slice { // it belongs to the cache
				all[i] = slice.DeepCopy()
			}
			all[i].Endpoints[j].Conditions = discovery.EndpointConditions{}
		}
	}
	return all
}

func isServing(pod *v1.Pod) bool { return pod.DeletionTimestamp == nil && util.IsPodReady(pod) }

// watchOwnPods compiles a pod's Services again if withOwnPods may have a new result.
func (p *Proxy) watchOwnPods(i cache.SharedIndexInformer) error {
	_, err := i.AddEventHandler(cache.ResourceEventHandlerFuncs{UpdateFunc: func(old, current any) {
		pod := current.(*v1.Pod)
		if pod.Spec.NodeName != p.config.Node || isServing(old.(*v1.Pod)) == isServing(pod) {
			return
		}
		p.mu.Lock()
		accused := p.accused
		p.mu.Unlock()
		if !accused {
			return
		}

		services, _ := p.services.Services(pod.Namespace).List(labels.Everything()) // an in-memory lister never fails
		for _, s := range services {
			if selects(s, pod) {
				p.markChanged(keyOf(s))
			}
		}
	}})
	return err
}
