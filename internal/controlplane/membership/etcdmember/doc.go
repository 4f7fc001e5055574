// Package etcdmember manages a server's membership in etcd: it opens the store, verifies that it holds
// this cluster's state, adds the server to an existing etcd cluster, and removes members.
package etcdmember
