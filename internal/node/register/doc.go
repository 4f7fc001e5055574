// Package register maintains the Node object of this host: capacity, addresses, conditions, images. It also renews the
// node's lease.
//
// In: facts of the host (/proc, /sys, statfs), the container runtime's status, and what others report through
// SetProblem, SetPressure and SetAddresses. Out: one Node and one Lease in the API.
//
//	machine.go      the host's properties, read from its file systems
//	runtime.go      PURE: the runtime's responses → health, version, handlers, images
//	node.go         PURE: Desired(config, machine, state) and Merge(existing, desired, now)
//	registrar.go    the loop that updates the API: after a change, after a check every 10 s, and every 5 min in any case
//	node_object.go  creates and patches the Node object
//
// Until the node is Ready, checks follow one another within milliseconds, so that no pod waits for a timer.
package register
