package scheduler

import (
	"context"
	"encoding/json"
	"log/slog"
	"sync"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/util/workqueue"

	"github.com/proa-project/proa/internal/kube/contain"
	"github.com/proa-project/proa/internal/kube/pods"
)

// statusUpdate holds the status changes to write for a pod that was not scheduled.
type statusUpdate struct {
	reason, message string     // for the PodScheduled condition, which is left unchanged if reason is empty
	nomination      Nomination // KeepNomination if unchanged
	node            string     // new status.nominatedNodeName; used only if nomination is SetNomination
}

// statusReporter writes events and pod statuses in the background. Pending updates of one pod are
// merged. Two updates of one pod are never written concurrently.
type statusReporter struct {
	config Config
	queue  workqueue.TypedInterface[types.UID]

	mu      sync.Mutex
	pending map[types.UID]pendingUpdate
	written map[types.UID]chan struct{} // closed and removed when all updates of the pod are written
}

type pendingUpdate struct {
	pod *v1.Pod
	statusUpdate
}

// reportWorkers is the number of pods whose status is written concurrently.
const reportWorkers = 8

// maxNoteLength is the longest message that an event accepts.
const maxNoteLength = 1024

func newStatusReporter(c Config) *statusReporter {
	return &statusReporter{config: c, queue: workqueue.NewTyped[types.UID](), pending: map[types.UID]pendingUpdate{}, written: map[types.UID]chan struct{}{}}
}

// report queues a status update. Every failed attempt gets an event, because earlier events expire.
func (t *statusReporter) report(pod *v1.Pod, a statusUpdate) {
	if a.reason != "" {
		note := a.message
		if len(note) > maxNoteLength {
			note = note[:maxNoteLength-len(" ...")] + " ..."
		}
		t.config.recorderFor(pod).Eventf(pod, nil, v1.EventTypeWarning, "FailedScheduling", "Scheduling", "%s", note)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.pending[pod.UID] = pendingUpdate{pod, t.pending[pod.UID].then(a)}
	if t.written[pod.UID] == nil {
		t.written[pod.UID] = make(chan struct{})
	}
	t.queue.Add(pod.UID)
}

// then returns the combined effect of two updates.
func (u statusUpdate) then(next statusUpdate) statusUpdate {
	if next.reason != "" {
		u.reason, u.message = next.reason, next.message
	}
	if next.nomination != KeepNomination {
		u.nomination, u.node = next.nomination, next.node
	}
	return u
}

// flush waits until all reported updates of a pod are written.
func (t *statusReporter) flush(ctx context.Context, uid types.UID) {
	t.mu.Lock()
	written := t.written[uid]
	t.mu.Unlock()
	if written != nil {
		select {
		case <-written:
		case <-ctx.Done():
		}
	}
}

// run starts the workers. The returned function shuts them down and waits for them to exit.
func (t *statusReporter) run(ctx context.Context) (stop func()) {
	var wg sync.WaitGroup
	for range reportWorkers {
		wg.Go(func() {
			for {
				uid, over := t.queue.Get()
				if over {
					return
				}
				t.writePending(ctx, uid)
				t.queue.Done(uid)
			}
		})
	}
	return func() {
		t.queue.ShutDown()
		wg.Wait()
	}
}

func (t *statusReporter) writePending(ctx context.Context, uid types.UID) {
	t.mu.Lock()
	s, ok := t.pending[uid]
	delete(t.pending, uid)
	t.mu.Unlock()
	if !ok {
		return
	}
	contain.Do(component, keyOf(s.pod), func() { t.write(ctx, s) })
	t.mu.Lock()
	defer t.mu.Unlock()
	if _, more := t.pending[uid]; !more {
		close(t.written[uid])
		delete(t.written, uid)
	}
}

// write patches the status, if anything has changed.
func (t *statusReporter) write(ctx context.Context, s pendingUpdate) {
	status := map[string]any{}
	if s.reason != "" && conditionChanged(s.pod, s.statusUpdate) {
		status["conditions"] = []v1.PodCondition{t.condition(s)}
	}
	if s.reason == v1.PodReasonUnschedulable && len(s.pod.Status.ExtraNodeAllocatableResources) > 0 {
		status["extraNodeAllocatableResources"] = extraPatch(nil) // left from a failed binding, and still counted by quotas
	}
	switch s.nomination {
	case SetNomination:
		status["nominatedNodeName"] = s.node
	case ClearNomination:
		status["nominatedNodeName"] = nil
	}
	if len(status) == 0 {
		return
	}
	if err := patchStatus(ctx, t.config.Client, s.pod, status); err != nil && ctx.Err() == nil && !isGone(err) {
		slog.Warn("Setting a pod's status failed", "pod", keyOf(s.pod), "err", err)
	}
}

func conditionChanged(pod *v1.Pod, a statusUpdate) bool {
	c := pods.Condition(pod, v1.PodScheduled)
	return c == nil || c.Status != v1.ConditionFalse || c.Message != a.message || c.Reason != a.reason || c.ObservedGeneration != pod.Generation
}

func (t *statusReporter) condition(s pendingUpdate) v1.PodCondition {
	condition := v1.PodCondition{
		Type: v1.PodScheduled, Status: v1.ConditionFalse, Reason: s.reason, Message: s.message,
		LastTransitionTime: metav1.NewTime(t.config.Clock.Now()), ObservedGeneration: s.pod.Generation,
	}
	if c := pods.Condition(s.pod, v1.PodScheduled); c != nil && c.Status == v1.ConditionFalse {
		condition.LastTransitionTime = c.LastTransitionTime
	}
	return condition
}

// patchStatus patches fields of a pod's status. The UID in the patch makes it fail for a pod that was created
// again under the same name.
func patchStatus(ctx context.Context, client kubernetes.Interface, pod *v1.Pod, status map[string]any) error {
	patch, err := json.Marshal(map[string]any{"metadata": map[string]any{"uid": pod.UID}, "status": status})
	if err == nil {
		_, err = client.CoreV1().Pods(pod.Namespace).Patch(ctx, pod.Name, types.StrategicMergePatchType, patch, metav1.PatchOptions{}, "status")
	}
	return err
}

// isGone reports whether a request failed because its pod was deleted or replaced.
func isGone(err error) bool { return apierrors.IsNotFound(err) || apierrors.IsConflict(err) }
