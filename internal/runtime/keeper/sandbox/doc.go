// Package sandbox creates the resources that the containers of a pod share: namespaces, the pause process that holds
// them, /dev/shm, and a file descriptor store that survives restarts of the keeper (container supervisor).
//
// The package is stateless; the keeper's server owns all state. Functions roll back their changes on failure.
package sandbox
