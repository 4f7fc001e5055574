// Package dra is the node's side of dynamic resource allocation: it has DRA drivers prepare the
// devices that the scheduler has allocated to ResourceClaims, and gives them to containers.
//
//	package plugins finds a driver ─▶ Register
//	Prepare:    claims of the pod ─▶ allocated, reserved for it? ─▶ NodePrepareResources ─▶ CDI devices
//	AddDevices: CDI devices of the claims, or single requests, that a container uses
//	Unprepare:  NodeUnprepareResources, when no pod of the node has the claim anymore
//
//	claim.go      PURE: which claims a pod has, which devices a container gets
//	prepare.go    Prepare, AddDevices and Unprepare
//	state.go      the file of prepared claims: drivers hold devices across restarts and reboots
//	driver.go     a registered driver and the calls to it; drivers.go holds those that are registered
//	slices.go     deletes the ResourceSlices of drivers that are gone
//	health.go     the health of devices
//	report.go     which container has which devices, for pod statuses and monitoring agents
//
// Messages are those of the kubelet.
package dra
