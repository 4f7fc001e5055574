// Package netcheck tests the pod network of a running node with real connections, for `proa doctor`.
package netcheck
