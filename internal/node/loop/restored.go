package loop

import (
	"slices"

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
	hasRecords := !w.memory.StartTime.IsZero()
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
