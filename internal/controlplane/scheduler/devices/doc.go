// Package devices allocates the devices that pods request through ResourceClaims (dynamic resource allocation).
//
// It reads ResourceClaims, DeviceClasses, DeviceTaintRules, and the ResourceSlices in which drivers list their devices.
// It writes status.allocation and status.reservedFor of each claim; the driver on the pod's node then prepares the
// devices. The only state is the allocations of pods about to be bound, which are kept until the informers catch up.
//
//	PodClaims ──▶ Filter each node: allocate ──▶ Reserve (in flight) ──▶ Bind (written)
//	                                                 └──Release, or an error──▶ forgotten
//
// Devices are matched to claims by the same library that kube-scheduler uses,
// k8s.io/dynamic-resource-allocation/structured.
package devices
