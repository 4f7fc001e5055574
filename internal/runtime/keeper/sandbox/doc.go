// Package sandbox creates the resources that the containers of a pod share: namespaces, the pause process that holds
// them, /dev/shm, and a store of descriptors that outlives the keeper.
//
// The package is stateless; the keeper's server owns all state. Functions roll back their changes on failure.
package sandbox
