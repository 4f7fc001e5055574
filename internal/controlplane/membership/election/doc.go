// Package election runs a component on one server of the cluster at a time.
//
// Its input is the name of a Lease in the namespace kube-system and the identity of this server. While the server holds
// the Lease, the component runs. On a graceful shutdown, the server stops the component first and then releases the
// Lease, so that another one takes over immediately. A server that was killed reacquires its own Lease immediately when
// it restarts.
//
//	wait for the Lease ─▶ lead ─▶ stop the component ─▶ release the Lease ─▶ wait …
package election
