package services

import (
	"sync"
	"sync/atomic"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	corelisters "k8s.io/client-go/listers/core/v1"

	"github.com/proa-project/proa/internal/controlplane/controllers/reconcile"
	"github.com/proa-project/proa/internal/kube/informer"
	"github.com/proa-project/proa/internal/kube/standing"
)

// standingsKey is queued when the nodes' standings may have changed. It is not the key of a Service.
const standingsKey = "standings"

// withdrawals keeps the standings on which the nodes agree, for a loop whose keys are Services.
type withdrawals struct {
	loop       *reconcile.Loop
	nodes      corelisters.NodeLister
	podsOn     func(node string) []*v1.Pod
	servicesOf func(namespace string, pod map[string]string) []*v1.Service
	loaded     sync.Once
	standings  atomic.Pointer[standing.Table]
}

func newWithdrawals(loop *reconcile.Loop, factory informer.Factory) (w *withdrawals, err error) {
	w = &withdrawals{loop: loop, nodes: informer.Nodes(factory).Lister()}
	if w.podsOn, err = informer.PodsOfNodes(informer.Pods(factory).Informer()); err != nil {
		return nil, err
	}
	if w.servicesOf, err = informer.ServicesOfPods(informer.Services(factory).Informer()); err != nil {
		return nil, err
	}
	return w, loop.WatchChanges(informer.Nodes(factory).Informer(), func(old, current any) []string {
		before, _ := old.(*v1.Node)
		now, _ := current.(*v1.Node)
		if !standing.Matters(before, now) {
			return nil
		}
		return []string{standingsKey}
	})
}

func (w *withdrawals) agree() *standing.Table {
	nodes, _ := w.nodes.List(labels.Everything()) // listing a cache never fails
	return new(standing.Agree(nodes))
}

// current loads the standings at the first call, so that a new leader does not put lost nodes back.
func (w *withdrawals) current() standing.Table {
	w.loaded.Do(func() { w.standings.Store(w.agree()) })
	return *w.standings.Load()
}

// update handles standingsKey. It queues the Services with pods on the nodes whose standing has changed.
func (w *withdrawals) update() {
	before, now := w.current(), w.agree()
	w.standings.Store(now)
	for node := range standing.Changes(before, *now) {
		for _, pod := range w.podsOn(node) {
			for _, key := range keysOf(w.servicesOf(pod.Namespace, pod.Labels)) {
				w.loop.Add(key)
			}
		}
	}
}
