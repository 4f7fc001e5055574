// Package alloc allocates the cluster IPs and node ports of Services.
//
// Pure functions in core/service_address.go decide what a Service needs; this package reserves and releases it. An
// address is reserved by creating the IPAddress object with its name, which only one writer can do; a port, by a
// compare-and-swap on one etcd key. Multiple API servers can therefore allocate concurrently.
//
//	Begin ─▶ allocate what is missing ─▶ (object stored) commit: release what is no longer used
//	                                 └▶ (refused) revert: release what was just taken
package alloc
