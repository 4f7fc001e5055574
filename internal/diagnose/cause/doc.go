// Package cause finds the root causes of problems with Kubernetes objects. It performs no I/O:
//
//	Snapshot ──▶ Object, Pod or Survey ──▶ explain.Diagnosis, Needs
//	   ▲                                                        │
//	   └───────────────── package why reads them ◀──────────────┘
//
// The caller starts with an empty snapshot, fetches the data listed in Needs, and repeats until nothing more can be
// fetched. Only the data that the rules use is therefore read.
//
// Each kind has a rule, listed in rules.go. A rule returns the object's own findings and those of the objects that it
// depends on; the engine records the object as affected by its dependencies' findings, and merges findings with the
// same cause.
//
// Data that is missing from the snapshot is treated as unknown: a rule reports an object as nonexistent only if its
// kind was listed successfully. Rules omit the remedy when it is uncertain.
package cause
