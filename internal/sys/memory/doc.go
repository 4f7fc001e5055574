// Package memory returns memory that an idle process does not use to the kernel. Go's
// garbage collector lets the heap grow to twice the live data and an idle process keeps
// that for minutes or hours. Pages of the program file that only the start has used stay
// resident too.
//
//	policy.go     decides when to reclaim; pure
//	reclaim.go    observes the heap every few seconds and reclaims
//	program.go    releases pages of the program file
//	hugepages.go  keeps the kernel from filling returned memory again
//	process.go    the limit and OOM score of the whole process
//	limit.go      limits the heap to a part of the memory that there is
package memory
