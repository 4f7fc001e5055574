// Package copymark marks the copy of a namespace, which `proa restore --as` makes, and which nodes must isolate (ADR 46).
package copymark

// Key has the name of the original, in an annotation of the copy and in a label of the objects that isolate it.
const Key = "proa.dev/copy-of"
