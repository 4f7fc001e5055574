// Package packetfilter installs a cluster's nftables rules and keeps them in sync.
//
// The components that implement Services, host ports and NetworkPolicies submit rule changes (see
// internal/network/nft). This package keeps the desired tables in memory, and updates the kernel one transaction at a
// time. After a restart, each old table stays in effect until the first change for that table is submitted.
//
//	Apply(change) ─▶ wanted tables ─▶ difference ─▶ one transaction ─▶ kernel
//	                      ▲                                             │
//	                      └── repair ◀── changes made by others ◀── nftables monitor
//
// Other software owns tables too, and a packet must pass all of them: an accept in our table does not override a drop
// by Docker, ufw or firewalld. Pod and Service packets therefore carry nft.AcceptMark or nft.OutsideMark, and rules that
// accept those marks are inserted into other firewalls, where package firewall places them. These rules have the
// cluster's name as their comment, follow changes of the firewall, and are deleted by Remove. firewalld 2.2 and newer owns
// its table exclusively, so it is configured through D-Bus instead (firewalld.go). Connections from other hosts to pods and
// Services first pass a copy of those firewalls' input chains, so that their ports are as open as any other of the host
// (ADR 45).
package packetfilter
