// Package localpath provisions the volumes of the built-in storage class: directories on this node, one for each claim,
// all below one root.
//
// The provisioner watches the claims assigned to it on this node and the volumes that it created. It produces
// directories, PersistentVolumes with affinity to this node, and events. It keeps no state of its own.
//
//	claim with this provisioner and this node in its annotations ─▶ directory ─▶ PersistentVolume ─▶ (bound by the binder)
//	volume Released, policy Delete, no pod here uses it ─▶ directory removed ─▶ finalizer and volume removed
//	claim asks for more ─▶ the volume's capacity, then the claim's
//
// A volume's capacity is not enforced: its directory can fill the whole disk. The decision logic is in plan.go and
// performs no I/O.
package localpath
