// Package critests is a conformance suite that drives a CRI runtime over its socket. It runs over our own service with
// the keeper's fake and with real processes, and can be pointed at any other runtime: it knows nothing but the CRI's
// clients.
//
// There is one file per topic. Tests that look at the kernel's side of a container (who the process is, what it may do,
// what it has mounted) run where [Target].Kernel is set.
package critests
