package loop

import (
	"sync"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"
)

// watchQueue is the size of each watcher's event buffer. If the buffer overflows, the watch is closed.
const watchQueue = 100

// watchers holds the pod watchers. Its lock keeps events in the same order as pod updates, and must be acquired before Loop.mu.
type watchers struct {
	mu      sync.Mutex
	current map[*watcher]bool
	started int // total number of watchers ever registered
}

// watcher implements watch.Interface.
type watcher struct {
	all    *watchers
	number int // sequence number in registration order
	events chan watch.Event
}

var _ watch.Interface = (*watcher)(nil)

// ResultChan is closed when the watcher is stopped or dropped.
func (w *watcher) ResultChan() <-chan watch.Event { return w.events }

// Stop ends the watch. It may be called more than once.
func (w *watcher) Stop() {
	w.all.mu.Lock()
	defer w.all.mu.Unlock()
	w.all.drop(w)
}

func (ws *watchers) drop(w *watcher) {
	if ws.current[w] {
		delete(ws.current, w)
		close(w.events)
	}
}

// send delivers e to each watcher w with w.number > after. Watchers are numbered in registration order. A watcher whose
// buffer is full is closed.
func (ws *watchers) send(after int, e watch.Event) {
	for w := range ws.current {
		if w.number <= after {
			continue
		}
		select {
		case w.events <- e:
		default:
			ws.drop(w)
		}
	}
}

// Watch returns all pods and a watch of subsequent changes. A Deleted event is sent as soon as the node has released the
// pod's resources, even if the API object remains, as for a finished Job. That event carries only the name, namespace and
// UID, and is the pod's last event. The caller must not modify the pods.
func (l *Loop) Watch() ([]*v1.Pod, watch.Interface) {
	l.watchers.mu.Lock()
	defer l.watchers.mu.Unlock()
	l.watchers.started++
	w := &watcher{all: &l.watchers, number: l.watchers.started, events: make(chan watch.Event, watchQueue)}
	l.watchers.current[w] = true
	return l.Pods(), w
}

// SourcesRead notifies the loop that all pod sources have synced.
func (l *Loop) SourcesRead() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.startedAtFirst = l.started
}

// PodsKnown reports whether Loop.Pods returns every pod from the initial sync, that is, whether each of those pods has had its
// first status computed.
func (l *Loop) PodsKnown() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, w := range l.workers {
		if w.number <= l.startedAtFirst && w.latest.Load() == nil {
			return false
		}
	}
	return true
}

// setLatest stores the newest version of the worker's pod and notifies the watchers.
func (l *Loop) setLatest(w *worker, pod *v1.Pod) {
	l.watchers.mu.Lock()
	defer l.watchers.mu.Unlock()
	before := w.latest.Swap(pod)
	switch {
	case len(l.watchers.current) == 0:
	case before == nil:
		l.watchers.send(w.endedFor, watch.Event{Type: watch.Added, Object: pod})
	case !sameContent(before, pod):
		l.watchers.send(w.endedFor, watch.Event{Type: watch.Modified, Object: pod})
	}
}

// podEnded notifies the watchers that all of the pod's node resources have been released.
func (l *Loop) podEnded(w *worker) {
	l.watchers.mu.Lock()
	defer l.watchers.mu.Unlock()
	l.sendEnded(w)
}

// sendEnded sends a Deleted event for the worker's pod to each watcher that has not received one. The caller holds l.watchers.mu.
func (l *Loop) sendEnded(w *worker) {
	pod := w.latest.Load()
	if pod == nil {
		return
	}
	l.watchers.send(w.endedFor, watch.Event{Type: watch.Deleted, Object: &v1.Pod{
		ObjectMeta: metav1.ObjectMeta{Namespace: pod.Namespace, Name: pod.Name, UID: pod.UID},
	}})
	w.endedFor = l.watchers.started
}

// sameContent reports whether two versions of a pod differ at most in the metadata that the API server updates on each
// write. This is the case when the node's own status update is echoed back.
func sameContent(a, b *v1.Pod) bool {
	x, y := *a, *b
	for _, p := range []*v1.Pod{&x, &y} {
		p.ResourceVersion, p.ManagedFields = "", nil
	}
	return equality.Semantic.DeepEqual(&x, &y)
}
