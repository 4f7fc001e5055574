// Package template creates copies of a prepared cluster.
//
//	running cluster ── backup stream ─┐
//	stopped cluster ── its files ─────┼─▶ staging directory ─▶ new keys, edited objects ─▶ backup.Install
//	backup file ──────────────────────┘
//
// A copy is an independent cluster with its own ID and keys, and an embedded etcd. The source cluster (the
// template) is never modified. The copy keeps the template's local nodes, node name and address ranges, because API objects refer to
// them. To avoid address conflicts, its plan places it in dedicated namespaces.
//
// The pure functions in rules.go, volumes.go and package stored rewrite the API objects for the copied cluster.
package template
