// Package devices allocates the devices that pods request through ResourceClaims (dynamic resource allocation).
//
// It reads ResourceClaims, DeviceClasses, DeviceTaintRules, and the ResourceSlices in which drivers list their devices.
// It writes a claim's allocation and the pods it is reserved for to its status; the driver on the pod's node does the
// rest. Its only state is the allocations of pods about to be bound, kept until the informers show them.
//
//	PodClaims ──▶ Filter each node: allocate ──▶ Reserve (in flight) ──▶ Bind (written)
//	                                                 └──Release, or an error──▶ forgotten
//
// Devices are matched to claims by the same library that kube-scheduler uses,
// k8s.io/dynamic-resource-allocation/structured.
package devices
