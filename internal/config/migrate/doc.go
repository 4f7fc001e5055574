// Package migrate holds what proa knows about the data that earlier releases have stored on a host. Each migration is
// named after that state, is idempotent, and is called by the code that owns the state, when that code first meets it.
// There is no single upgrade step, because commands also work on a stopped cluster.
//
//	migration          earlier releases                                   called by
//	UnmarkedDirectory  wrote no marker into the data directory            layout
//	UnlistedUsers      kept no list of trusted users                      layout
//	ClusterWithoutID   recorded no cluster ID in cluster.json             config
//	SharedRanges       gave a copy the address ranges of its template     template
//	UncheckedFlags     saved numbers and addresses that are now rejected  persist
//	UnsavedFlags       kept flags only in the arguments and the unit      lifecycle
//	StaleSolitary      did not clear the marker when a peer joined        etcd
//	ShippedIngress     installed older versions of the ingress manifest   addons
//	MarkerAmongVolumes marked used claims in the pod's volume directory   volume
//
// A field that an older record lacks is not a migration: its reader documents the default.
package migrate
