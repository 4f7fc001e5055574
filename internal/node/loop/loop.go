package loop

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/clock"

	"github.com/proa-project/proa/internal/node/execute"
	"github.com/proa-project/proa/internal/node/history"
	"github.com/proa-project/proa/internal/node/journal"
	"github.com/proa-project/proa/internal/node/observe"
	"github.com/proa-project/proa/internal/node/podlife"
)

// Executor carries out an action; *execute.Executor implements it.
type Executor interface {
	Do(ctx context.Context, r execute.Request) podlife.Outcome
}

// Observer queries the runtime for one pod; *observe.Observer implements it.
type Observer interface {
	Pod(ctx context.Context, uid types.UID) (observe.Snapshot, error)
}

// Journal persists the pods' memories; *journal.Journal implements it.
type Journal interface {
	// Save reports whether the entry differs from the last one saved.
	Save(journal.Entry) (changed bool, err error)
	Remove(types.UID) error
}

// Events records events about pods; *events.Recorder implements it.
type Events interface {
	Record(pod *v1.Pod, e podlife.Event)
}

// StatusReporter sends pod statuses to the API server in the background; *StatusManager implements
// it.
type StatusReporter interface {
	// Set passes the newest status of the pod and the API object that it belongs to. A transient
	// status is expected to be followed by another one within milliseconds.
	Set(object *v1.Pod, status v1.PodStatus, passes bool)
	Forget(uid types.UID)
}

// Config has the dependencies and settings of a Loop.
type Config struct {
	Observer   Observer
	Executor   Executor
	Journal    Journal
	Events     Events
	Status     StatusReporter
	Probes     Probes
	MirrorPods MirrorPods // nil: no static pods
	// Histories persists the pods' histories (nil: they end with the process);
	// StoredHistories are those of earlier runs.
	Histories       Histories
	StoredHistories []history.Stored
	// HasDevices has the pods whose claims an earlier run of the agent has prepared.
	HasDevices map[types.UID]bool
	// DeviceHealth knows the health of the devices of ResourceClaims; nil: no pod has any.
	DeviceHealth DeviceHealth
	// Node returns the node object from the cache. Pods are not admitted while it is nil.
	Node func() *v1.Node
	// LocalNode returns the node as the agent would register it, so that static pods are
	// admitted without an API server. nil: they wait for Node.
	LocalNode func() *v1.Node
	// LatestNode reads the node object from the API server; nil if that fails. It is
	// called when the cached node does not match a pod's node selector, since the label
	// may be newer than the cache. nil: the cache decides.
	LatestNode func() *v1.Node
	HostIPs    func() []string
	// ExtraAdmission may reject a pod that fits (node pressure, shutdown, sysctls). nil:
	// there are no such reasons.
	ExtraAdmission func(*v1.Pod) *podlife.Admission
	// AdmittedChanged is called when the set of admitted pods has changed.
	AdmittedChanged func(admitted []*v1.Pod)
	// Started is called when a pod runs, with the time since it was first seen; may be nil.
	Started func(took time.Duration)
	// Terminated is called when a container has ended, with the kind that a kubelet's metrics name; may be nil.
	Terminated        func(kind string, exitCode int32, reason string)
	RuntimeName       string
	RecursiveReadOnly bool
	Policy            podlife.Policy
	Clock             clock.Clock
	Log               *slog.Logger
}

func (c *Config) validate() error {
	var errs []error
	for name, missing := range map[string]bool{
		"Observer": c.Observer == nil, "Executor": c.Executor == nil, "Journal": c.Journal == nil, "Events": c.Events == nil,
		"Statuses": c.Status == nil, "Probes": c.Probes == nil, "Node": c.Node == nil, "HostIPs": c.HostIPs == nil,
		"Clock": c.Clock == nil, "Log": c.Log == nil,
	} {
		if missing {
			errs = append(errs, fmt.Errorf("loop: %s is missing", name))
		}
	}
	return errors.Join(errs...)
}

// Loop runs the pods of a node.
type Loop struct {
	cfg          Config
	explanations *explanations
	began        time.Time
	ctx          context.Context // of all pods' goroutines, ended by Stop
	stop         context.CancelFunc
	wg           sync.WaitGroup
	watchers     watchers

	mu              sync.Mutex
	workers         map[types.UID]*worker
	started         int                          // number of workers so far
	startedAtFirst  int                          // number of workers when every source of pods had delivered its pods
	memories        map[types.UID]podlife.Memory // from the journal, until the pod's goroutine starts
	admitted        map[types.UID]podlife.Reservation
	static          map[types.UID]bool           // static pods that have a manifest
	restartedStatic map[types.UID]bool           // static pods that run again after an eviction, until their mirror pods are replaced
	resizes         map[types.UID]*resizeRequest // resizes that are not completed yet
}

// New returns a loop for pods with the given memories from the journal.
func New(cfg Config, memories map[types.UID]podlife.Memory) (*Loop, error) {
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	ctx, stop := context.WithCancel(context.Background())
	return &Loop{
		cfg: cfg, began: cfg.Clock.Now(), explanations: newExplanations(cfg.Clock, cfg.Histories, cfg.StoredHistories), ctx: ctx, stop: stop,
		watchers: watchers{current: map[*watcher]bool{}},
		workers:  map[types.UID]*worker{}, memories: memories, admitted: map[types.UID]podlife.Reservation{}, static: map[types.UID]bool{}, restartedStatic: map[types.UID]bool{},
		resizes: map[types.UID]*resizeRequest{},
	}, nil
}

// Stop ends all goroutines and returns when they have ended. The containers go on.
func (l *Loop) Stop() {
	l.mu.Lock()
	l.stop()
	l.mu.Unlock()
	l.wg.Wait()
}

// SetPod passes the newest version of a pod's object.
func (l *Loop) SetPod(pod *v1.Pod) {
	l.enqueue(pod.UID, pod, func(u *updates) { u.pod, u.orphaned = pod, false })
}

// PodDeleted says that the object no longer exists; last is its last version. After a forced
// deletion the containers may still run, but the scheduler considers their resources free, so they
// are free here too.
func (l *Loop) PodDeleted(last *v1.Pod) {
	if l.enqueue(last.UID, nil, func(u *updates) { u.pod, u.orphaned = last, true }) {
		l.releaseResources(last)
	}
}

// TerminateOrphan ends a pod that exists in the runtime or on disk, but in no source of pods.
func (l *Loop) TerminateOrphan(skeleton *v1.Pod) {
	if l.enqueue(skeleton.UID, skeleton, func(u *updates) { u.orphaned = true }) {
		l.releaseResources(skeleton)
	}
}

// RuntimeChanged says that something about the pod changed in the runtime. It reports whether the
// pod is known.
func (l *Loop) RuntimeChanged(uid types.UID) bool {
	return l.enqueue(uid, nil, func(u *updates) { u.observe = true })
}

// RetryNow makes the pod repeat its failed actions at once: what they failed for may have changed.
func (l *Loop) RetryNow(uid types.UID) {
	l.enqueue(uid, nil, func(u *updates) { u.retryNow = true })
}

// DevicesChanged says that the health of the pod's devices may have changed.
func (l *Loop) DevicesChanged(uid types.UID) {
	l.enqueue(uid, nil, func(u *updates) { u.devices = true })
}

// AddProbeResult passes a probe result to its pod.
func (l *Loop) AddProbeResult(r podlife.ProbeResult) {
	l.enqueue(r.UID, nil, func(u *updates) { u.probes = append(u.probes, r) })
}

// Evict ends a pod with phase Failed and the reason and message of d.
func (l *Loop) Evict(uid types.UID, d podlife.Desired) {
	d.Stop = podlife.StopEvicted
	l.enqueue(uid, nil, func(u *updates) { u.eviction = &d })
}

// enqueue lets f add to the pod's queued updates. It reports whether the pod is known. An unknown
// pod gets a worker if create is not nil, which is its object; otherwise the update is dropped.
func (l *Loop) enqueue(uid types.UID, create *v1.Pod, f func(*updates)) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	w := l.workers[uid]
	if w == nil {
		if create == nil || l.ctx.Err() != nil {
			return false
		}
		memory := l.memories[uid]
		if podlife.IsStatic(create) {
			ended := memory.Terminal != nil
			memory = memory.ResetAfterEviction()
			if ended && memory.Terminal == nil {
				l.restartedStatic[uid] = true
			}
		}
		w = newWorker(l, create, memory)
		l.started++
		w.number = l.started
		delete(l.memories, uid)
		l.workers[uid] = w
		if w.memory.Admitted && w.memory.Terminal == nil {
			l.admitted[uid] = podlife.Reserve(podlife.AllocatedPod(create, w.memory))
		}
		l.wg.Go(func() { w.run(l.ctx) })
	}
	w.queue.put(f)
	return true
}

// removeWorker removes the worker of a pod whose containers, volumes and status are all done with. If the
// pod, a static one, was added again in the meantime, readded is its new object.
func (l *Loop) removeWorker(w *worker) (readded *v1.Pod) {
	l.watchers.mu.Lock()
	defer l.watchers.mu.Unlock()
	l.sendEnded(w)
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.workers, w.uid)
	if m := w.queue.take(); m.pod != nil && !m.orphaned {
		return m.pod
	}
	return w.successor
}

// admit decides whether the node admits the pod; nil if the node is not known yet.
func (l *Loop) admit(pod *v1.Pod) *podlife.Admission {
	node := l.cfg.Node()
	if node == nil && podlife.IsStatic(pod) && l.cfg.LocalNode != nil {
		node = l.cfg.LocalNode()
	}
	if node == nil {
		return nil
	}
	if l.cfg.ExtraAdmission != nil {
		if no := l.cfg.ExtraAdmission(pod); no != nil {
			return no
		}
	}
	a := l.reserveResources(node, pod)
	if a.Reason == podlife.ReasonNodeAffinity && l.cfg.LatestNode != nil {
		if latest := l.cfg.LatestNode(); latest != nil {
			a = l.reserveResources(latest, pod)
		}
	}
	l.notifyAdmitted()
	return &a
}

// reserveResources reserves the pod's requests on the node if it fits. Check and reservation happen
// under one lock, so that two pods can't get the same resources.
func (l *Loop) reserveResources(node *v1.Node, pod *v1.Pod) podlife.Admission {
	l.mu.Lock()
	defer l.mu.Unlock()
	a := podlife.Fits(node, l.otherAdmitted(pod.UID), pod)
	if a.Admitted {
		l.admitted[pod.UID] = podlife.Reserve(pod)
	}
	return a
}

// releaseResources frees the pod's requests for good, even if its containers still run.
func (l *Loop) releaseResources(pod *v1.Pod) {
	l.mu.Lock()
	if w := l.workers[pod.UID]; w != nil {
		w.released = true
	}
	l.mu.Unlock()
	l.updateReservation(pod, podlife.Memory{})
}

// updateReservation makes the reservation match the pod's memory: a pod that has ended reserves
// nothing.
func (l *Loop) updateReservation(pod *v1.Pod, m podlife.Memory) {
	l.mu.Lock()
	_, had := l.admitted[pod.UID]
	w := l.workers[pod.UID]
	has := m.Admitted && m.Terminal == nil && !m.ObjectDeleted && (w == nil || !w.released)
	if has {
		l.admitted[pod.UID] = podlife.Reserve(l.reservedPod(pod, m))
	} else {
		delete(l.admitted, pod.UID)
		delete(l.resizes, pod.UID)
	}
	if node := l.cfg.Node(); len(l.resizes) > 0 && node != nil {
		l.settleResizes(node)
	}
	l.mu.Unlock()
	if had != has {
		l.notifyAdmitted()
	}
}

// notifyAdmitted calls Config.AdmittedChanged.
func (l *Loop) notifyAdmitted() {
	if l.cfg.AdmittedChanged == nil {
		return
	}
	l.mu.Lock()
	pods := make([]*v1.Pod, 0, len(l.admitted))
	for _, r := range l.admitted {
		pods = append(pods, r.Pod)
	}
	l.mu.Unlock()
	l.cfg.AdmittedChanged(pods)
}

// Known reports whether the pod has a worker.
func (l *Loop) Known(uid types.UID) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.workers[uid] != nil
}

// Active reports whether the pod is known and has not ended.
func (l *Loop) Active(uid types.UID) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	w := l.workers[uid]
	if w == nil {
		return false
	}
	pod := w.latest.Load()
	return pod == nil || pod.Status.Phase != v1.PodSucceeded && pod.Status.Phase != v1.PodFailed
}

// Pods returns all pods with their newest status. The caller must not change them.
func (l *Loop) Pods() []*v1.Pod {
	l.mu.Lock()
	defer l.mu.Unlock()
	out := make([]*v1.Pod, 0, len(l.workers))
	for _, w := range l.workers {
		if p := w.latest.Load(); p != nil {
			out = append(out, p)
		}
	}
	return out
}

// Pod returns the pod of that name with its newest status, or nil. If one that is ending is being replaced, that is the new
// one. The caller must not change it.
func (l *Loop) Pod(namespace, name string) *v1.Pod {
	l.mu.Lock()
	defer l.mu.Unlock()
	var found *v1.Pod
	newest := 0
	for _, w := range l.workers {
		if p := w.latest.Load(); p != nil && p.Namespace == namespace && p.Name == name && w.number > newest {
			found, newest = p, w.number
		}
	}
	return found
}

// CloseHistories marks pods as deleted that ended while the agent was down. It must only be called
// after every source of pods has delivered its pods.
func (l *Loop) CloseHistories() {
	if err := l.explanations.closeUnknown(l.Known); err != nil {
		l.cfg.Log.Warn("Pod history not saved", "err", err)
	}
}

// Why returns what is known about the pods of that name: the existing one first, then deleted ones.
func (l *Loop) Why(namespace, name string) []Explanation {
	return l.explanations.find(namespace, name)
}
