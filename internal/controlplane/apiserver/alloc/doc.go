// Package alloc allocates the cluster IPs and node ports of Services.
//
// Pure functions in core/service_address.go decide which addresses and ports a Service needs, and this package reserves
// and releases them. An address is reserved by creating the IPAddress object of that name, which succeeds for only one
// writer. A port is reserved by a compare-and-swap on one etcd key. Multiple API servers can therefore allocate
// concurrently.
//
//	Begin ─▶ allocate what is missing ─▶ (object stored) commit: release what is no longer used
//	                                 └▶ (rejected) revert: release the new allocations
package alloc
