// Package cause finds the root causes of problems with Kubernetes objects. It performs no I/O:
//
//	Snapshot ──▶ Object, Pod or Survey ──▶ explain.Diagnosis, Needs
//	   ▲                                                        │
//	   └───────────────── package why reads them ◀──────────────┘
//
// Data is fetched lazily. The caller starts with an empty Snapshot, and each diagnosis returns the data that it lacked
// as Needs. The caller fetches that data and runs the diagnosis again, until nothing more can be fetched.
//
// Each API kind has a diagnosis function, called a rule; see rules.go. A rule returns the problems (findings) of an
// object and of its dependencies. For example, a Deployment inherits the findings of its pods, and is listed as
// affected by them. Findings with the same cause are merged.
//
// Data that is missing from the snapshot is treated as unknown: a rule reports an object as nonexistent only if its
// kind was listed successfully. Rules omit the remedy when it is uncertain.
package cause
