// Package enroll performs the one-time steps that add a host to a cluster, as an agent or a server: it registers the
// Node, obtains address ranges and, for a server, copies the keys and joins etcd. It also rejoins a server whose state
// is lost or superseded, or whose address has changed. Package join provides the transport.
package enroll
