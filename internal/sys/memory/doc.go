// Package memory returns memory that an idle process does not use to the kernel. Go's garbage collector lets the heap
// grow to twice the live data and an idle process keeps that for minutes or hours. Pages of the binary that were only
// used during startup stay resident too.
//
//	policy.go     decides when to reclaim; pure
//	reclaim.go    observes the heap every few seconds and reclaims
//	release.go    releases free heap memory and pages of the binary
//	mappings.go   reads the process's memory mappings
//	process.go    the limit and OOM score of the whole process
//	limit.go      limits the heap to a share of the available memory
package memory
