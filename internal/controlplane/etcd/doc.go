// Package etcd runs the state store: one etcd member inside this process, or a client of an external cluster.
//
// Given a data directory, or the endpoints and TLS settings of an external cluster, the package provides a
// *clientv3.Client. Every acknowledged write is on disk. The data directory is locked, so a second process that opens
// it fails immediately instead of blocking forever as upstream etcd does.
//
// The client calls the embedded member directly (v3client), so it needs no certificates, and a cluster's only member
// opens no port. Several members, one per server, connect over TLS with certificates from a dedicated CA.
//
//	Start ─▶ lock the directory ─▶ open WAL and database ─▶ become leader, or find it ─▶ ready ─▶ Close
//	Join  ─▶ learner, ready ─ Promote, once the whole server works ─▶ voting member
package etcd
