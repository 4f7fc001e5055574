// Package election runs a component on one server of the cluster at a time.
//
// Its input is the name of a Lease in the namespace kube-system and the identity of this
// server. While the server holds the Lease, the component runs. A server that stops in
// order ends the component first and then releases the Lease, so that another one takes
// over at once. A server that was killed takes its own Lease back at once when it starts.
//
//	wait for the Lease ─▶ lead ─▶ end the component ─▶ release the Lease ─▶ wait …
package election
