// Package memory releases an idle process's unused memory to the kernel. Go's garbage collector lets the heap grow to
// twice the live data, and an idle process retains that memory for minutes or hours. Pages of the binary that were used
// only during startup also stay resident.
package memory
