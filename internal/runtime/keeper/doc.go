// Package keeper defines the types, protocol and client for proa-keeper, the small process that is the parent of every
// container on a node. Subpackage server implements the keeper, and subpackage fake is an in-memory version for tests.
// This package never imports libcontainer. R below is the cluster's run directory.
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
// The keeper owns R/keeper (its state on disk) and the processes. proa may exit and reconnect at any time. When the
// keeper exits, the containers keep running, and the next keeper adopts them from R/keeper. Exit codes of adopted
// containers come from the kernel (PIDFD_GET_INFO, Linux 6.15) or from the old keeper's parent, a reaper process that
// inherits the containers and logs their exits (process.ExitLog).
package keeper
