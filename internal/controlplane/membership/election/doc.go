// Package election runs a component on one server of the cluster at a time.
//
// The servers compete for a Lease in kube-system, and the holder runs the component. On a graceful shutdown, the holder
// stops the component and then releases the Lease, so that another server can take over immediately. A server that was
// killed reacquires its own Lease as soon as it restarts.
//
//	wait for the Lease ─▶ lead ─▶ stop the component ─▶ release the Lease ─▶ wait …
package election
