// Package alloc allocates the cluster IPs and node ports of Services.
//
// Pure functions decide what a service needs (core's service_address.go); this package
// reserves and releases it. An address is reserved by creating the IPAddress object of its
// name, which only one writer can; a port by a compare-and-swap on one key in etcd. So
// several API servers may allocate at the same time.
//
//	Begin ─▶ allocate what is missing ─▶ (object stored) commit: release what is no longer used
//	                                 └▶ (refused) revert: release what was just taken
package alloc
