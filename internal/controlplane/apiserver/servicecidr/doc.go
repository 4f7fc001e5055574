// Package servicecidr decides on the life of ServiceCIDR objects.
//
//	created ─▶ finalizer added, Ready ─▶ deleted: Terminating while addresses need the range
//	                                              └─▶ finalizer removed, object gone
//
// Decide is pure. The API server calls it for every ServiceCIDR when one of them or an
// allocated address changes, and carries out what it returns.
package servicecidr
