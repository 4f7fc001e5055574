// Package keeper defines the types, protocol and client for proa-keeper, the small process that is the parent of every
// container on a node. Subpackage server implements the keeper, and subpackage fake is an in-memory version for tests.
// This package never imports libcontainer. In the diagram, R stands for the cluster's run directory.
//
//	proa ── Client ──unix socket R/keeper.sock──▶ server ──▶ oci (libcontainer)
//	                                                │
//	                                   pause, container processes (its children)
//
// A sandbox is the set of namespaces that the containers of a pod share, with the pause process in them:
//
//	(absent) ─StartSandbox─▶ running ─StopSandbox, or pause exits─▶ stopped ─RemoveSandbox─▶ (absent)
//
// A container is one process tree in a sandbox:
//
//	(absent) ─Create─▶ created ─Start─▶ running ─init exits─▶ exited ─Remove─▶ (absent)
//	                      └───────────start error───────────────▲
//
// The keeper owns the container processes and saves their state in the run directory, so proa may exit and reconnect at
// any time. If the keeper itself exits, the containers keep running, and a new keeper takes them over using the saved
// state.
//
// A restarted keeper is not the parent of existing containers, so it cannot get their exit codes from wait(2). It uses
// PIDFD_GET_INFO (Linux 6.15) or reads them from a log (process.ExitLog). That log is written by the old keeper's
// parent process, which inherits the containers.
package keeper
