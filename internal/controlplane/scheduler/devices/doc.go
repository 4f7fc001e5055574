// Package devices allocates the devices that pods ask for by ResourceClaims (dynamic
// resource allocation).
//
// Input: ResourceClaims, DeviceClasses, DeviceTaintRules, and the ResourceSlices in which
// drivers list their devices. Output: the allocation in a claim's status, and the pods that
// it is reserved for; the driver on the pod's node does the rest. State: the allocations for
// pods about to be bound, until the informers show them.
//
//	PodClaims ──▶ Filter each node: allocate ──▶ Reserve (in flight) ──▶ Bind (written)
//	                                                 └──Release, or an error──▶ forgotten
//
// Which devices meet a claim is decided by the library that kube-scheduler uses too,
// k8s.io/dynamic-resource-allocation/structured.
package devices
