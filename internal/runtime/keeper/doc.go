// Package keeper is the contract between proa and proa-keeper, the small process that is the parent of every container
// of a node: the types, the protocol and the client. The keeper itself is package server below, and package fake is one
// in memory for tests. This package never imports libcontainer.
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
// keeper exits, the containers keep running, and the next keeper adopts them from R/keeper. It learns the exit codes of
// containers that exited meanwhile from the keeper's parent, a reaper that inherits the containers and records them
// (process.ExitLog), or from the kernel (PIDFD_GET_INFO, Linux 6.15).
package keeper
