// Package probe runs the startup, liveness and readiness probes of containers.
//
// In: the running containers of each pod (Sync). Out: a Result when the verdict of a probe changes, and for each
// attempt that did not succeed. The receiver decides how to act on a verdict: a restart, a change of endpoints.
//
//	schedule.go   PURE  which probe is due when, and attempts → verdicts by the thresholds
//	runner.go     one goroutine and one timer for all probes; each attempt has its own goroutine
//	attempt.go    one attempt: handler, port, retries
//	http.go, tcp.go, grpc.go, exec.go   the handlers
//
// States of a probe:
//
//	waiting ──due──▶ in flight ──success, failure──▶ waiting (next period)
//	                     │ startup probe done, liveness probe failed
//	                     ▼
//	                  paused: the container will be replaced, or startup is complete
//
// The first attempt follows the container's start, after initialDelaySeconds. If a network probe fails then, it is
// retried after milliseconds (Options.Eager), since most servers listen soon. Such eager attempts count only if they
// succeed, so that failureThreshold keeps its meaning, and a server that needs 50 ms to listen is ready before
// periodSeconds are over.
package probe
