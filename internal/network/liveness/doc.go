// Package liveness finds out which other nodes' kernels respond (docs/adr/0047-traffic-leaves-a-silent-host.md).
//
// A probe is a TCP ACK to the kubelet port at the peer's cluster address. It takes the path of pod traffic, and the
// peer's kernel answers it with a RST, whether or not proa runs there. The Monitor needs no API server.
//
//	never responded ──reply──▶ Good ──too many probes in a row without a reply──▶ Silent
//	  (counts as Good)          ▲                                                 │  ▲
//	                            └──replies throughout the hold-down── Recovering ◀┘──┘
//
// Silence is counted in probes, never in time, so a process that was not scheduled accuses nobody. The number of probes
// per round does not depend on the size of the cluster; see schedule.go. What is known about the peers is saved in a file
// that, like the rules that follow from it, survives a restart but not a reboot.
package liveness
