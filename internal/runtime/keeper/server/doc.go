// Package server implements the keeper, a node's container supervisor. It serves the socket, is the parent of all pause
// processes and containers, and owns this state in the run directory (R):
//
//	R/keeper.sock           where clients connect
//	R/keeper/lock           held by the one keeper of this run directory
//	R/keeper/sandboxes/ID.json
//	R/keeper/containers/ID/state.json, stdout, stderr (FIFOs)
//	R/keeper/oci/ID/        libcontainer's state
//	R/keeper/bundles/ID/    the bundle of a container with another OCI runtime
//	R/keeper/exits/         exit statuses of containers whose keeper has exited (process.ExitLog)
//	R/{net,ipc,uts,pid,user}ns/ID, R/shm/ID   bind-mounted namespaces, shared memory
//
// Locking and order. Every sandbox and container has a mutex (op) that is held for the length of an operation. A status
// change is first written to disk, then made visible under the server's mutex, then sent as an event. Each process has
// a goroutine that waits for its exit (package process), and each output stream has one that copies it to the log
// (package crilog). The streams of clients (events, exec, attach) belong to their connection.
//
// Restarts. When a keeper is killed, the processes, the FIFOs, the bind-mounted namespaces and the descriptor stores of
// the sandboxes (package sandbox) stay, and the next keeper adopts the containers from them and from R/keeper. An
// upgrade does the same within one process: the keeper stops reading, hands its descriptors over and executes the new
// binary.
package server
