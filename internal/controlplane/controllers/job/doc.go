// Package job runs the pods of Jobs to completion.
//
// Every pod has a finalizer until it is counted, so that each is counted exactly once, even if the controller restarts
// at any point:
//
//	pod terminated ─▶ its UID in status.uncountedTerminatedPods ─▶ finalizer removed ─▶ UID removed, counter incremented
//
//	decide   whether the Job is finished, and which pods to create or delete
//	track    which pods to count: first status update, then their finalizers are removed
//	settle   counts the pods without a finalizer: second status update, with the final condition if no pod is left
//
// A Job also finishes in two steps. The FailureTarget or SuccessCriteriaMet condition is set as soon as the result is
// known, and Failed or Complete is set once all pods have terminated and been counted.
package job
