// Package register maintains the Node object of this host: capacity, addresses, conditions, images. It also renews the
// node's lease.
//
// The inputs are host properties (/proc, /sys, statfs), the container runtime's status, and the values passed to
// SetProblem, SetPressure and SetAddresses. The outputs are one Node and one Lease in the API.
//
// Until the node is Ready, its health checks are retried with a backoff that starts at a few milliseconds. The node can
// therefore become Ready without waiting for the regular check interval.
package register
