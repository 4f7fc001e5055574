// Package template creates and runs copies of a prepared cluster.
//
//	running cluster ── backup stream ─┐
//	stopped cluster ── its files ─────┼─▶ staging directory ─▶ new keys, edited objects ─▶ backup.Install
//	backup file ──────────────────────┘
//
// A copy is another cluster: it has its own ID and keys, one node and an embedded etcd. It keeps the template's node
// name and address ranges, because objects refer to them, so its server runs in dedicated namespaces (see package
// enclave) to avoid address conflicts. The template is only read.
//
// The rules for objects are pure functions in rules.go and volumes.go.
package template
