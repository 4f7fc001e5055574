package loop

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/clock"

	"github.com/proa-project/proa/internal/kube/contain"
	"github.com/proa-project/proa/internal/kube/pods"
	"github.com/proa-project/proa/internal/node/journal"
	"github.com/proa-project/proa/internal/node/observe"
	"github.com/proa-project/proa/internal/node/podlife"
)

// worker is the goroutine of a pod with the pod's state. Only that goroutine accesses the fields, except queue and
// latest, which are safe for concurrent use, and those with a documented lock.
type worker struct {
	loop   *Loop
	uid    types.UID
	name   types.NamespacedName
	static bool
	number int // in the order in which workers were started
	queue  *updateQueue
	latest atomic.Pointer[v1.Pod] // the pod with its newest status, for readers
	// terminal is set before a terminal phase is reported. It is safe for concurrent use.
	terminal atomic.Bool

	object    *v1.Pod // as its source delivered it
	pod       *v1.Pod // object with the annotations that the node owns
	seen      string  // the value of podlife.AnnotationSeen
	orphaned  bool
	successor *v1.Pod // the API object if it has reappeared: it runs once this pod is gone
	// released is true once the pod reserves no resources anymore. Guarded by Loop.mu.
	released bool
	endedFor int // watchers up to this number know that the pod has terminated. Guarded by watchers.mu.
	mirror   *v1.Pod
	eviction *podlife.Desired
	victims  []*v1.Pod // preempted for this pod
	resumed  bool      // an earlier run of the agent admitted the pod, and Loop.readmit has not checked it yet

	memory           podlife.Memory
	observed         podlife.Observed
	seq              uint64 // of the newest snapshot in observed
	observing        bool   // a query of the runtime is in progress
	observeAgain     bool   // another query is needed after it
	running          map[string]*runningAction
	outcomes         []podlife.Outcome     // not yet passed to Decide
	probes           []podlife.ProbeResult // not yet passed to Decide
	firstSeen        time.Time             // while the pod has not run yet; zero if it was admitted before this process started
	deviceReports    int                   // number of calls of Loop.DevicesChanged
	status           v1.PodStatus
	reported         bool
	ended            atomic.Bool  // the pod has reached podlife.Done; safe for concurrent use
	reportedInputs   statusInputs // what status was last computed from
	probedContainers []ProbedContainer
	volumePod        *v1.Pod // the version that downward API volumes were written from

	timer clock.Timer
}

func newWorker(l *Loop, pod *v1.Pod, static bool, m podlife.Memory) *worker {
	w := &worker{
		loop: l, uid: pod.UID, name: nameOf(pod), static: static, queue: newUpdateQueue(), memory: m, resumed: m.Admitted,
		seen: l.cfg.Clock.Now().Format(time.RFC3339Nano), running: map[string]*runningAction{},
	}
	w.setObject(updates{pod: pod})
	w.terminal.Store(m.Terminal != nil)
	if !m.Admitted {
		w.firstSeen = l.cfg.Clock.Now()
	}
	if !podlife.HasClaims(pod) && !l.cfg.HasDevices[pod.UID] {
		w.observed.Claims = podlife.Absent
	}
	return w
}

// run is the goroutine: it waits for updates or the timer and calls sync.
func (w *worker) run(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // for actions that outlive the pod, such as a hook
	w.timer = w.loop.cfg.Clock.NewTimer(time.Hour)
	defer w.timer.Stop()
	w.observe(ctx)
	policy := w.loop.cfg.Policy
	updated, backoff := w.queue.ready, policy.RetryInitial
	for gone := false; !gone; {
		select {
		case <-ctx.Done():
		case <-updated:
		case <-w.timer.C():
		}
		if ctx.Err() != nil {
			return // actions are canceled on shutdown, so their outcomes must not be acted upon
		}
		if contain.Do(component, w.name.String(), func() { gone = w.sync(ctx) }) {
			updated, backoff = w.queue.ready, policy.RetryInitial
			continue
		}
		w.setTimer(w.loop.cfg.Clock.Now().Add(backoff))
		updated, backoff = nil, min(2*backoff, policy.RetryMax) // updates wait for the backoff too
	}
}

// admitRetryInterval is the time between two attempts to admit a pod while there is no decision.
const admitRetryInterval = 100 * time.Millisecond

// sync applies the updates, decides, persists the memory and starts actions. It reports whether the pod is fully
// cleaned up.
func (w *worker) sync(ctx context.Context) bool {
	u := w.queue.take()
	w.applyUpdates(ctx, u)
	if w.resumed && w.observed.Known {
		w.resumed, w.eviction = false, cmp.Or(w.eviction, w.loop.readmit(w))
	}
	want := desiredState(w.pod, w.orphaned, w.eviction)
	undecided := false
	if want.Stop == "" && !w.memory.Admitted && w.memory.Stop == nil && w.observed.Known {
		want.Admission = w.loop.admit(w)
		undecided = want.Admission == nil
	}
	if w.observed.Known && podlife.NeedsResize(w.pod, w.memory) {
		want.Resize = w.loop.resize(w)
	}
	out := podlife.Decide(podlife.Input{
		Pod: w.apiObject(), Desired: want, Observed: w.observed, InFlight: w.inFlight(),
		Outcomes: w.outcomes, Probes: w.probes, Memory: w.memory,
		Policy: w.loop.cfg.Policy, Now: w.loop.cfg.Clock.Now(),
	})
	w.memory, w.outcomes, w.probes = out.Memory, nil, nil
	w.terminal.Store(w.memory.Terminal != nil)
	if out.Forget {
		w.recordDecision(out)
		w.finish()
		return true
	}
	changed := w.saveMemory()
	if changed || u.pod != nil { // the object's status has resources too, which count for the reservation
		w.loop.updateReservation(w.pod, w.memory)
	}
	w.updateStatus(changed)
	if w.memory.Phase == podlife.Done && !w.ended.Swap(true) {
		w.loop.podEnded(w)
	}
	w.startActions(ctx, out)
	w.refreshVolumes(ctx)
	w.publish(out)
	if undecided { // nothing notifies the worker when the cache has the node, or its victims are gone
		out.WakeAt = w.loop.cfg.Clock.Now().Add(admitRetryInterval)
	}
	w.setTimer(out.WakeAt)
	return false
}

// setObject applies a new version of the pod, or its deletion, to the worker's state.
func (w *worker) setObject(u updates) {
	switch {
	case u.orphaned:
		w.orphaned, w.successor = true, nil
	case u.pod != nil && w.orphaned:
		w.successor = u.pod
		return
	}
	if u.pod == nil || u.pod == w.object {
		return
	}
	w.object, w.pod = u.pod, u.pod
	if !w.static {
		w.pod = podlife.FromAPI(u.pod, w.seen)
	}
}

// applyUpdates applies the updates to the worker's state.
func (w *worker) applyUpdates(ctx context.Context, u updates) {
	w.outcomes, w.probes = append(w.outcomes, outcomes(u)...), append(w.probes, u.probes...)
	w.setObject(u)
	if u.mirror != nil || u.mirrorDeleted {
		w.mirror = u.mirror
	}
	if u.eviction != nil {
		w.eviction = u.eviction
	}
	for _, e := range u.finished {
		w.actionFinished(e)
	}
	if u.snapshot != nil || u.observeErr != nil {
		w.observing = false
		w.applySnapshot(u.snapshot)
		if u.observeErr != nil {
			w.loop.cfg.Log.Warn("Querying the runtime for a pod failed, trying again", pods.LogAttr(w.pod), "err", u.observeErr)
			w.observeLater(ctx)
		}
	}
	if u.devices {
		w.deviceReports++
	}
	if u.observe || w.observeAgain && !w.observing {
		w.observe(ctx)
	}
}

// applySnapshot applies an observation to the worker's state, unless a newer one was already applied.
func (w *worker) applySnapshot(s *observe.Snapshot) {
	if s == nil || s.Seq <= w.seq {
		return
	}
	w.seq = s.Seq
	w.observed.Known = true
	w.recordExits(w.observed.Instances, s.Instances)
	w.observed.Sandboxes, w.observed.Instances = s.Sandboxes, s.Instances
}

// observe queries the runtime in the background, one query at a time.
func (w *worker) observe(ctx context.Context) {
	if w.observing {
		w.observeAgain = true
		return
	}
	w.observing, w.observeAgain = true, false
	w.loop.wg.Go(func() {
		s, err := w.queryRuntime(ctx)
		w.queue.put(func(u *updates) {
			if err != nil {
				u.observeErr = err
				return
			}
			if u.snapshot == nil || u.snapshot.Seq < s.Seq {
				u.snapshot = &s
			}
		})
	})
}

// queryRuntime returns the pod's state in the runtime. It is safe for concurrent use.
func (w *worker) queryRuntime(ctx context.Context) (s observe.Snapshot, err error) {
	err = contain.Run(component, w.name.String(), func() (err error) {
		s, err = w.loop.cfg.Observer.Pod(ctx, w.uid)
		return err
	})
	return s, err
}

// observeLater retries a failed query after a second.
func (w *worker) observeLater(ctx context.Context) {
	w.loop.wg.Go(func() {
		select {
		case <-ctx.Done():
		case <-w.loop.cfg.Clock.After(time.Second):
			w.queue.put(func(u *updates) { u.observe = true })
		}
	})
}

// allocatedPod returns the pod with the resources that are allocated to it.
func (w *worker) allocatedPod() *v1.Pod { return podlife.AllocatedPod(w.pod, w.memory) }

// apiObject returns the pod as the API server has it: a static pod has the status of its mirror
// pod.
func (w *worker) apiObject() *v1.Pod {
	if w.mirror == nil {
		return w.pod
	}
	p := *w.pod
	p.Status = w.mirror.Status
	return &p
}

// saveMemory persists the memory and reports whether it has changed.
func (w *worker) saveMemory() bool {
	entry := journal.Entry{UID: w.uid, Namespace: w.pod.Namespace, Name: w.pod.Name, Memory: w.memory, Pod: terminationSpec(&w.pod.Spec)}
	if w.static {
		entry.Source = w.pod.Annotations[podlife.AnnotationSource]
	}
	changed, err := w.loop.cfg.Journal.Save(entry)
	if err != nil {
		// The pod keeps running: the memory is only needed after a restart of the agent.
		w.loop.cfg.Log.Error("Pod memory not saved", pods.LogAttr(w.pod), "err", err)
	}
	return changed
}

// terminationSpec returns the part of the spec that is needed to stop the pod's containers.
func terminationSpec(s *v1.PodSpec) *v1.PodSpec {
	out := &v1.PodSpec{RestartPolicy: s.RestartPolicy, TerminationGracePeriodSeconds: s.TerminationGracePeriodSeconds, HostNetwork: s.HostNetwork}
	brief := func(list []v1.Container) (short []v1.Container) {
		for i := range list {
			c := v1.Container{Name: list[i].Name, Image: list[i].Image, RestartPolicy: list[i].RestartPolicy, Ports: list[i].Ports}
			if l := list[i].Lifecycle; l != nil && l.PreStop != nil {
				c.Lifecycle = &v1.Lifecycle{PreStop: l.PreStop}
			}
			short = append(short, c)
		}
		return short
	}
	out.InitContainers, out.Containers = brief(s.InitContainers), brief(s.Containers)
	return out
}

// recordDecision updates what `proa why` shows.
func (w *worker) recordDecision(out podlife.Output) {
	e := Explanation{
		UID: w.uid, Namespace: w.pod.Namespace, Name: w.pod.Name, Phase: out.Phase, WakeAt: out.WakeAt, Probes: probeVerdicts(out.Memory),
	}
	for _, f := range w.running {
		e.InFlight = append(e.InFlight, InFlight{Kind: f.action.Kind, Container: f.action.Container, Why: f.action.Why, Since: f.since})
	}
	for _, wait := range out.Waits {
		e.Waits = append(e.Waits, Wait{Wait: wait})
	}
	if err := w.loop.explanations.update(e, out.Log, w.currentSpans()); err != nil {
		w.loop.cfg.Log.Warn("Pod history not saved", pods.LogAttr(w.pod), "err", err)
	}
}

// containersToProbe lists the running containers that have probes.
func (w *worker) containersToProbe() []ProbedContainer {
	var out []ProbedContainer
	add := func(list []v1.Container, statuses []v1.ContainerStatus, sidecarsOnly bool) {
		for i := range list {
			c := &list[i]
			if sidecarsOnly && !pods.IsSidecar(c) || c.StartupProbe == nil && c.LivenessProbe == nil && c.ReadinessProbe == nil {
				continue
			}
			at := slices.IndexFunc(statuses, func(s v1.ContainerStatus) bool { return s.Name == c.Name && s.State.Running != nil })
			if at < 0 {
				continue
			}
			id := statuses[at].ContainerID[len(w.loop.cfg.RuntimeName)+len("://"):]
			out = append(out, ProbedContainer{
				Name: c.Name, ID: id, PodIP: w.status.PodIP, StartedAt: w.startedAt(id), Started: *statuses[at].Started, Stopping: w.memory.Stop != nil,
			})
		}
	}
	add(w.pod.Spec.InitContainers, w.status.InitContainerStatuses, true)
	add(w.pod.Spec.Containers, w.status.ContainerStatuses, false)
	return out
}

// startedAt returns the exact start time; the status has only seconds.
func (w *worker) startedAt(id string) time.Time {
	for i := range w.observed.Instances {
		if w.observed.Instances[i].ID == id {
			return w.observed.Instances[i].StartedAt
		}
	}
	return time.Time{}
}

// setTimer sets the timer to the given time.
func (w *worker) setTimer(until time.Time) {
	d := time.Hour // a timer needs some value; a needless call of Decide does no harm
	if !until.IsZero() {
		d = max(until.Sub(w.loop.cfg.Clock.Now()), 0)
	}
	if !w.timer.Stop() {
		select {
		case <-w.timer.C():
		default:
		}
	}
	w.timer.Reset(d)
}

// finish removes the state of a pod that is fully cleaned up.
func (w *worker) finish() {
	if err := w.loop.cfg.Journal.Remove(w.uid); err != nil {
		w.loop.cfg.Log.Error("Pod memory not removed", pods.LogAttr(w.pod), "err", err)
	}
	w.loop.updateReservation(w.pod, podlife.Memory{})
	w.loop.cfg.Status.Forget(w.uid)
	if len(w.probedContainers) > 0 {
		w.loop.cfg.Probes.Sync(w.pod, nil)
	}
	if err := w.loop.explanations.podDeleted(w.uid); err != nil {
		w.loop.cfg.Log.Warn("Pod history not saved", pods.LogAttr(w.pod), "err", err)
	}
	w.loop.removeWorker(w)
}

// outcomes returns the outcomes in the updates in the form that Decide takes.
func outcomes(u updates) []podlife.Outcome {
	var out []podlife.Outcome
	for _, e := range u.finished {
		out = append(out, e.outcome)
	}
	for _, image := range u.addedImages {
		out = append(out, podlife.Outcome{AddedImage: image})
	}
	if u.retryNow {
		out = append(out, podlife.Outcome{RetryNow: true})
	}
	return out
}
