// Package floating keeps the address of --floating-ip on one server (docs/adr/0048-the-floating-ip.md).
//
// The kernel is the only record: the holder is the host that has the address, and so responds to ARP or neighbor
// solicitations for it. Each server probes the address and the other servers in that way, and broadcasts a report with
// its Fitness. Nothing depends on etcd or the API.
//
//	             it reaches a majority, and the address is silent or its holder is leaving
//	standing by ──────────────────────────────────────────────────────────────────────────▶ holding
//	   ▲   ▲                   it reaches a minority, or loses a conflict                     │ │
//	   │   └──────────────────────────────────────────────────────────────────────────────────┘ │ it stops, is cut off, or
//	   └──────────────────────────────────── leaving ◀──────────────────────────────────────────┘ has not served for long
//	          a successor responds
//
// The address has a lifetime in the kernel, which ends if no process renews it. While proa is down, the DNS standby runs
// the same loop from the file that the server has left in the run directory.
//
// decide.go and peers.go decide, and loop.go acts through link.go, neighbors.go and rules.go.
package floating
