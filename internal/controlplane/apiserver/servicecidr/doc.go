// Package servicecidr decides the lifecycle of ServiceCIDR objects.
//
//	created ─▶ finalizer added, Ready ─▶ deleted: Terminating while addresses need the range
//	                                              └─▶ finalizer removed, object gone
//
// Decide is pure. The API server calls it for every ServiceCIDR whenever one of them or an allocated address changes,
// and applies the result.
package servicecidr
