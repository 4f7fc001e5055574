// Package cause finds the root causes of what is wrong with Kubernetes objects. It is a pure decider:
//
//	Snapshot ──▶ Object, Pod or Survey ──▶ explain.Diagnosis, Needs
//	   ▲                                                        │
//	   └───────────────── package why reads them ◀──────────────┘
//
// The caller starts with an empty snapshot and repeats until it can add nothing more, so only what the rules consult is read.
//
// Each kind has a rule, listed in rules.go. A rule returns the object's own findings and those of the objects that it
// depends on; the engine records the object as affected by its dependencies' findings, and merges findings with the
// same cause.
//
// What the snapshot lacks is unknown, never absent: a rule claims that something does not exist only if its list was read.
// A rule that cannot be sure of a remedy gives none.
package cause
