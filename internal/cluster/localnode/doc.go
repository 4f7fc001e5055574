// Package localnode runs additional nodes on a server's host.
//
// A local node is an ordinary agent in an enclave (dedicated namespaces), with the data directory D/nodes/NAME and the
// server's settings. It is a child process of the server and never outlives it, so whatever starts, restarts or
// upgrades the server does the same for its local nodes. Their pods outlive both, as on any node.
//
//	           Add               Stop
//	(nothing) ─────▶ running ◀──────────▶ stopped ──────▶ (nothing)
//	                             Start            Remove
//
// D/local-nodes.yaml has the desired state, and is written before each change takes effect. A directory that it does not
// list, such as after a restore, counts as a stopped node: only Remove deletes data.
package localnode
