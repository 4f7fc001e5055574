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
	"k8s.io/client-go/util/workqueue"
	"k8s.io/utils/clock"

	"github.com/proa-project/proa/internal/kube/contain"
	"github.com/proa-project/proa/internal/node/execute"
	"github.com/proa-project/proa/internal/node/history"
	"github.com/proa-project/proa/internal/node/journal"
	"github.com/proa-project/proa/internal/node/observe"
	"github.com/proa-project/proa/internal/node/podlife"
)

// component is the name under which panics of the loop are counted.
const component = "node"

// Executor executes an action; *execute.Executor implements it.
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
	// Set sets the newest status of the pod and the API object that it belongs to. A transient status is expected to be
	// followed by another one within milliseconds.
	Set(object *v1.Pod, status v1.PodStatus, passes bool)
	Forget(uid types.UID)
}

// Config holds the dependencies and settings of a Loop.
type Config struct {
	Observer   Observer
	Executor   Executor
	Journal    Journal
	Events     Events
	Status     StatusReporter
	Probes     Probes
	MirrorPods MirrorPods // nil: no static pods
	// Histories persists the pods' histories (if nil, they are kept in memory only); StoredHistories are those of
	// earlier runs.
	Histories       Histories
	StoredHistories []history.Stored
	// HasDevices is the set of pods whose claims an earlier run of the agent has prepared.
	HasDevices map[types.UID]bool
	// DeviceHealth reports the health of the devices of ResourceClaims. If nil, no pod has such devices.
	DeviceHealth DeviceHealth
	// DevicePlugins may be nil.
	DevicePlugins DevicePlugins
	// Node returns the node object from the cache. Pods are not admitted while it is nil.
	Node func() *v1.Node
	// LocalNode returns the node as the agent would register it, so that static pods are admitted without an API
	// server. If nil, they wait for Node.
	LocalNode func() *v1.Node
	// LatestNode reads the node object from the API server, for admission decisions that must not
	// rest on a stale cache. It returns nil if that fails. If LatestNode is nil, the cache decides.
	LatestNode func() *v1.Node
	HostIPs    func() []string
	// ExtraAdmission may reject a pod that fits (node pressure, shutdown, sysctls). It may be nil.
	ExtraAdmission func(*v1.Pod) *podlife.Admission
	// AdmittedChanged is called when the set of admitted pods has changed.
	AdmittedChanged func(admitted []*v1.Pod)
	// Started is called when a pod runs, with the time since it was first seen; may be nil.
	Started func(took time.Duration)
	// Terminated is called when a container has exited, with the container type used in kubelet metrics; may be nil.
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
	ctx          context.Context // of all pods' goroutines, canceled by Stop
	stop         context.CancelFunc
	wg           sync.WaitGroup
	watchers     watchers
	mirrors      workqueue.TypedRateLimitingInterface[types.NamespacedName] // nil without Config.MirrorPods

	mu             sync.Mutex
	workers        map[types.UID]*worker
	started        int                          // number of workers so far
	startedAtFirst int                          // number of workers when every source of pods had delivered its pods
	memories       map[types.UID]podlife.Memory // from the journal, until the pod's goroutine starts
	admitted       map[types.UID]podlife.Reservation
	manifests      map[types.NamespacedName]*v1.Pod // the desired static pods; nil until their source was read
	resizes        map[types.UID]*resizeRequest     // resizes that are not completed yet
}

// New returns a loop for pods with the given memories from the journal.
func New(cfg Config, memories map[types.UID]podlife.Memory) (*Loop, error) {
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	ctx, stop := context.WithCancel(context.Background())
	l := &Loop{
		cfg: cfg, began: cfg.Clock.Now(), explanations: newExplanations(cfg.Clock, cfg.Histories, cfg.StoredHistories), ctx: ctx, stop: stop,
		watchers: watchers{current: map[*watcher]bool{}},
		workers:  map[types.UID]*worker{}, memories: memories, admitted: map[types.UID]podlife.Reservation{},
		resizes: map[types.UID]*resizeRequest{},
	}
	if cfg.MirrorPods != nil {
		l.startMirrors()
	}
	return l, nil
}

// Stop stops all goroutines and waits for them to exit. The containers keep running.
func (l *Loop) Stop() {
	l.mu.Lock()
	l.stop()
	l.mu.Unlock()
	l.wg.Wait()
}

// SetPod passes the newest version of a pod's API object.
func (l *Loop) SetPod(object *v1.Pod) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if w := l.ensureWorker(object, false); w != nil {
		w.queue.put(func(u *updates) { u.pod, u.orphaned = object, false })
	}
}

// PodDeleted reports that the object no longer exists; last is its last version. After a forced deletion the containers
// may still run, but the scheduler considers their resources free, so they are free here too.
func (l *Loop) PodDeleted(last *v1.Pod) {
	if l.enqueue(last.UID, func(u *updates) { u.pod, u.orphaned = last, true }) {
		l.releaseResources(last)
	}
}

// TerminateOrphan stops a pod that exists in the runtime or on disk, but in no source of pods. The
// skeleton must not carry annotations from the API.
func (l *Loop) TerminateOrphan(skeleton *v1.Pod) {
	l.locked(func() {
		if w := l.ensureWorker(skeleton, podlife.IsStatic(skeleton)); w != nil {
			w.queue.put(func(u *updates) { u.orphaned = true })
		}
	})
	l.releaseResources(skeleton)
}

// RuntimeChanged reports that something about the pod changed in the runtime. It reports whether the pod is known.
func (l *Loop) RuntimeChanged(uid types.UID) bool {
	return l.enqueue(uid, func(u *updates) { u.observe = true })
}

// RetryNow makes the pod retry its failed actions immediately, because the cause of the failure may be gone.
func (l *Loop) RetryNow(uid types.UID) {
	l.enqueue(uid, func(u *updates) { u.retryNow = true })
}

// ImageAdded reports that an image has arrived on the node, by its name in the pod's spec.
func (l *Loop) ImageAdded(uid types.UID, image string) {
	l.enqueue(uid, func(u *updates) { u.addedImages = append(u.addedImages, image) })
}

// DevicesChanged reports that the health of the pod's devices may have changed.
func (l *Loop) DevicesChanged(uid types.UID) {
	l.enqueue(uid, func(u *updates) { u.devices = true })
}

// AddProbeResult passes a probe result to its pod.
func (l *Loop) AddProbeResult(r podlife.ProbeResult) {
	l.enqueue(r.UID, func(u *updates) { u.probes = append(u.probes, r) })
}

// Evict stops a pod permanently, with the reason and message of d.
func (l *Loop) Evict(uid types.UID, d podlife.Desired) {
	d.Stop = podlife.StopEvicted
	l.enqueue(uid, func(u *updates) { u.eviction = &d })
}

// locked calls f with l.mu held, and releases it even if f panics.
func (l *Loop) locked(f func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	f()
}

// enqueue lets f add to the pod's queued updates. It reports whether the pod is known; otherwise the
// update is dropped.
func (l *Loop) enqueue(uid types.UID, f func(*updates)) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	w := l.workers[uid]
	if w != nil {
		w.queue.put(f)
	}
	return w != nil
}

// ensureWorker returns the pod's worker, and starts it if there is none. It returns nil if the loop
// is stopped. The caller holds l.mu.
func (l *Loop) ensureWorker(pod *v1.Pod, static bool) *worker {
	if w := l.workers[pod.UID]; w != nil || l.ctx.Err() != nil {
		return w
	}
	memory := l.memories[pod.UID]
	delete(l.memories, pod.UID)
	if static {
		memory = memory.ResetAfterEviction()
	}
	w := newWorker(l, pod, static, memory)
	l.started++
	w.number = l.started
	l.workers[pod.UID] = w
	if memory.Admitted && memory.Terminal == nil {
		contain.Do(component, w.name.String(), func() { l.admitted[pod.UID] = podlife.Reserve(w.allocatedPod()) })
	}
	l.wg.Go(func() { w.run(l.ctx) })
	return w
}

// removeWorker removes the worker of a fully cleaned-up pod, and starts the pod that has waited for it: the next
// version of a static pod, or an API object that has reappeared.
func (l *Loop) removeWorker(w *worker) {
	l.watchers.mu.Lock()
	defer l.watchers.mu.Unlock()
	l.sendEnded(w)
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.workers, w.uid)
	if u := w.queue.take(); u.pod != nil || u.orphaned {
		w.setObject(u)
	}
	if again := w.successor; again != nil {
		if next := l.ensureWorker(again, false); next != nil {
			next.queue.put(func(u *updates) { u.pod = again })
		}
	}
	if next := l.manifests[w.name]; next != nil && next.UID == w.uid {
		l.memories[w.uid] = w.memory.RestartCounts()
	}
	l.startStaticPods()
	if w.static {
		l.queueMirror(w.name, 0)
	}
}

// Known reports whether the pod has a worker.
func (l *Loop) Known(uid types.UID) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.workers[uid] != nil
}

// Active reports whether the pod is known and has not terminated.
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

// Releasing reports whether a pod has terminated but has not reached the phase podlife.Done.
func (l *Loop) Releasing(uid types.UID) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	w := l.workers[uid]
	return w != nil && w.terminal.Load() && !w.ended.Load()
}

// Pods returns all pods with their newest status. The caller must not modify them.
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

// Pod returns the pod of that name with its newest status, or nil. If a terminating pod is being replaced, it returns
// the new one. The caller must not modify it.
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

// CloseHistories marks pods that terminated while the agent was down as deleted. It must only be called after every
// source of pods has delivered its pods.
func (l *Loop) CloseHistories() {
	if err := l.explanations.closeUnknown(l.Known); err != nil {
		l.cfg.Log.Warn("Failed to save pod history", "err", err)
	}
}

// Why returns what is known about the pods of that name: the existing one first, then deleted ones.
func (l *Loop) Why(namespace, name string) []Explanation {
	return l.explanations.find(namespace, name)
}
