package loop

import (
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/proa-project/proa/internal/node/podlife"
)

// restartCountTTL is how long a removed static pod's restart counts are kept, in case its manifest is restored. The kubelet
// derives them from exited containers and their logs, which it garbage collects once a minute.
const restartCountTTL = time.Minute

// staticID identifies a static pod. The UID alone does not, because a manifest can set its own.
type staticID struct {
	name types.NamespacedName
	uid  types.UID
}

// SetStatic replaces the set of static pods and stops the pods that were removed. A pod starts only
// after its predecessor with the same namespace and name is gone, because the two usually share
// host paths and ports.
func (l *Loop) SetStatic(pods []*v1.Pod) {
	manifests := make(map[types.NamespacedName]*v1.Pod, len(pods))
	for _, pod := range pods {
		manifests[nameOf(pod)] = pod
	}
	var removed []*v1.Pod
	l.locked(func() {
		l.manifests = manifests
		for _, w := range l.workers {
			switch pod := manifests[w.name]; {
			case !w.static || w.released:
			case pod != nil && pod.UID == w.uid:
				w.queue.put(func(u *updates) { u.pod = pod })
			default:
				w.released = true
				w.queue.put(func(u *updates) { u.orphaned = true })
				removed = append(removed, &v1.Pod{ObjectMeta: metav1.ObjectMeta{UID: w.uid}})
			}
		}
	})
	// Release the removed pods' resources before starting new pods, so that a renamed static pod can reuse its host
	// ports.
	for _, pod := range removed {
		l.updateReservation(pod, podlife.Memory{})
	}
	l.locked(l.startStaticPods)
}

// startStaticPods starts the static pods whose name and UID are not in use by a worker.
// The caller holds l.mu.
func (l *Loop) startStaticPods() {
	for name, pod := range l.manifests {
		if l.workers[pod.UID] != nil || l.staticWorker(name) != nil {
			continue
		}
		if counts, ok := l.restartCounts.Get(staticID{name, pod.UID}); ok {
			l.memories[pod.UID] = counts.(podlife.Memory)
		}
		if w := l.ensureWorker(pod, true); w != nil {
			w.queue.put(func(u *updates) { u.pod = pod })
			l.queueMirror(name, 0)
		}
	}
}

// staticWorker returns the worker of the static pod with that name, or nil. The caller holds l.mu.
func (l *Loop) staticWorker(name types.NamespacedName) *worker {
	for _, w := range l.workers {
		if w.static && w.name == name {
			return w
		}
	}
	return nil
}

func nameOf(pod *v1.Pod) types.NamespacedName {
	return types.NamespacedName{Namespace: pod.Namespace, Name: pod.Name}
}
