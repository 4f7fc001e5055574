package loop

import (
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/proa-project/proa/internal/kube/pods"
	"github.com/proa-project/proa/internal/node/podlife"
)

// mirrorRetryInterval is the wait before another try to create or delete a mirror pod.
const mirrorRetryInterval = 10 * time.Second

// mirrorRecreateDelay is the time between the deletion of a mirror pod by a user and its
// recreation. `kubectl delete` would take an immediate successor for the old pod and wait for ever.
const mirrorRecreateDelay = time.Second

// SetStatic passes all pods of a source of static pods. Pods of its previous set that are no longer
// among them are ended.
func (l *Loop) SetStatic(before, now []*v1.Pod) {
	l.mu.Lock()
	for _, p := range before {
		delete(l.static, p.UID)
	}
	for _, p := range now {
		l.static[p.UID] = true
	}
	l.mu.Unlock()
	for _, p := range now {
		l.SetPod(p)
		l.wg.Go(func() { l.ensureMirror(p, l.wasRestarted(p.UID)) })
	}
	for _, p := range before {
		if !l.hasManifest(p.UID) {
			l.PodDeleted(p)
		}
	}
}

func (l *Loop) hasManifest(uid types.UID) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.static[uid]
}

// SetMirror passes the newest version of a mirror pod. If a user is deleting it, the deletion is
// completed at once.
func (l *Loop) SetMirror(mirror *v1.Pod) {
	uid := types.UID(mirror.Annotations[podlife.AnnotationMirror])
	l.enqueue(uid, nil, func(u *updates) { u.mirror, u.mirrorDeleted = mirror, false })
	if mirror.DeletionTimestamp != nil {
		l.deleteMirror(uid, mirror.Namespace, mirror.Name, func() bool { return true })
	}
}

// MirrorDeleted says that a mirror pod was deleted. It is created again while its static pod
// exists.
func (l *Loop) MirrorDeleted(mirror *v1.Pod) {
	uid := types.UID(mirror.Annotations[podlife.AnnotationMirror])
	l.enqueue(uid, nil, func(u *updates) { u.mirror, u.mirrorDeleted = nil, true })
	l.mu.Lock()
	w := l.workers[uid]
	l.mu.Unlock()
	if w == nil {
		return
	}
	p := w.latest.Load()
	if p == nil {
		return
	}
	l.wg.Go(func() {
		select {
		case <-l.ctx.Done():
		case <-l.cfg.Clock.After(mirrorRecreateDelay):
			l.ensureMirror(p, false)
		}
	})
}

// wasRestarted reports, once for each pod, whether the pod had ended in an earlier run of the agent
// and runs again.
func (l *Loop) wasRestarted(uid types.UID) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	was := l.restartedStatic[uid]
	delete(l.restartedStatic, uid)
	return was
}

// ensureMirror creates the mirror pod of a static pod and retries until it succeeds, as long as
// there is a manifest. A restarted pod gets a new mirror pod, since a terminal phase can't be
// changed.
func (l *Loop) ensureMirror(static *v1.Pod, restarted bool) {
	if l.cfg.MirrorPods == nil {
		return
	}
	for l.ctx.Err() == nil && l.hasManifest(static.UID) {
		var m *v1.Pod
		var err error
		if restarted {
			err = l.cfg.MirrorPods.Remove(l.ctx, static.UID, static.Namespace, static.Name)
		}
		if err == nil {
			restarted = false
			m, err = l.cfg.MirrorPods.Ensure(l.ctx, static)
		}
		if err == nil && m != nil {
			if known := l.enqueue(static.UID, nil, func(u *updates) { u.mirror, u.mirrorDeleted = m, false }); !known {
				l.deleteMirrorOfEnded(static) // the pod ended while its mirror pod was created
			}
			return
		}
		if err != nil {
			l.cfg.Log.Warn("Creating a mirror pod failed, trying again", pods.LogAttr(static), "err", err)
		}
		select {
		case <-l.ctx.Done():
		case <-l.cfg.Clock.After(mirrorRetryInterval):
		}
	}
}

// deleteMirrorOfEnded deletes the mirror pod of a static pod that has ended.
func (l *Loop) deleteMirrorOfEnded(pod *v1.Pod) {
	if podlife.IsStatic(pod) {
		l.deleteMirror(pod.UID, pod.Namespace, pod.Name, func() bool { return !l.Known(pod.UID) })
	}
}

// deleteMirror deletes a mirror pod and retries until it succeeds, as long as unwanted returns
// true.
func (l *Loop) deleteMirror(uid types.UID, namespace, name string, unwanted func() bool) {
	if l.cfg.MirrorPods == nil {
		return
	}
	l.wg.Go(func() {
		for l.ctx.Err() == nil && unwanted() {
			err := l.cfg.MirrorPods.Remove(l.ctx, uid, namespace, name)
			if err == nil {
				return
			}
			l.cfg.Log.Warn("Deleting a mirror pod failed, trying again", pods.LogAttr(&metav1.ObjectMeta{Namespace: namespace, Name: name, UID: uid}), "err", err)
			select {
			case <-l.ctx.Done():
			case <-l.cfg.Clock.After(mirrorRetryInterval):
			}
		}
	})
}
