// Package dra is the node's side of dynamic resource allocation: it calls DRA drivers to prepare
// the devices that the scheduler has allocated to ResourceClaims, and gives them to containers.
//
//	package plugins finds a driver ─▶ Register
//	Prepare:    claims of the pod ─▶ allocated, reserved for it? ─▶ NodePrepareResources ─▶ CDI devices
//	AddDevices: CDI devices of the claims, or single requests, that a container uses
//	Unprepare:  NodeUnprepareResources, when no pod of the node has the claim anymore
//
// Error messages match the kubelet's.
package dra
