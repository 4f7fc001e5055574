// Package shutdown terminates the node's pods before the host shuts down: those with the lowest priority first, each
// group with its own grace period.
//
// A shutdown is triggered by logind or by a command. The manager marks the node NotReady and evicts the pods
// according to the configured steps. It then releases the logind inhibitor lock, which lets the host shut down.
//
//	idle ──Shutdown──▶ ending group 1 ─▶ … ─▶ ending group n ─▶ done
//	  ▲                                                          │
//	  └──────────────────Resume (the shutdown was canceled)─────┘
package shutdown
