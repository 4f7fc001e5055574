package loop

import (
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"

	"github.com/proa-project/proa/internal/kube/pods"
	"github.com/proa-project/proa/internal/node/podlife"
)

// followRestore makes a pod start over if a restore has taken its object back to before the node's records, such as
// its exit codes and its emptyDir volumes. A pod that has kept running is left alone. It reports false while the runtime
// must be queried first, because the worker would meanwhile report the outdated records.
func (w *worker) followRestore() (decided bool) {
	restore := w.object.Annotations[pods.RestoredAnnotation]
	if w.static || w.orphaned || restore == "" || restore == w.memory.Restore {
		return true
	}
	hasRecords := !w.memory.StartTime.IsZero() && !hasRunSince(w.object, restore)
	if hasRecords && !w.observed.Known {
		return false
	}

	isRunning := func(i podlife.Instance) bool { return i.State == podlife.InstanceRunning }
	keptRunning := w.memory.Stop == nil && slices.ContainsFunc(w.observed.Instances, isRunning)
	if !hasRecords || keptRunning {
		w.memory.Restore = restore
		return true
	}

	w.loop.cfg.Log.Info("Starting a restored pod over", pods.LogAttr(w.pod))
	w.orphaned = true
	w.successor = w.object
	return true
}

// hasRunSince reports whether a pod's status in the API is later than the restore, which marks only unfinished pods. The
// node's records then are no later than that status. They lack the mark if a build that ignores it has written them.
func hasRunSince(pod *v1.Pod, restore string) bool {
	at, err := time.Parse(time.RFC3339Nano, restore)
	isLater := func(s v1.ContainerState) bool {
		return err == nil && (s.Running != nil && s.Running.StartedAt.After(at) || s.Terminated != nil && s.Terminated.StartedAt.After(at))
	}
	return pods.IsTerminal(pod) || slices.ContainsFunc(
		slices.Concat(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses),
		func(c v1.ContainerStatus) bool { return isLater(c.State) || isLater(c.LastTerminationState) },
	)
}
