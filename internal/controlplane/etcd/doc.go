// Package etcd runs the state store: one etcd member inside this process, or a client of an external cluster.
//
// Its input is a data directory, or the endpoints of an external cluster with their TLS settings. Its output is a
// *clientv3.Client; every write that the client acknowledges is on disk. One process at a time owns the data directory:
// a second one gets an error immediately, where etcd itself would wait forever.
//
// The client calls the embedded member directly (v3client), so it needs no certificates, and a cluster's only member
// opens no port. Several members, one per server, connect over TLS with certificates from a dedicated CA.
//
//	Start ─▶ lock the directory ─▶ open WAL and database ─▶ become leader, or find it ─▶ ready ─▶ Close
//	Join  ─▶ learner, ready ─ Promote, once the whole server works ─▶ voting member
package etcd
