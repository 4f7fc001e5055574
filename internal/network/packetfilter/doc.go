// Package packetfilter installs a cluster's nftables rules and keeps them in sync.
//
// The compilers for Services, host ports and network policies submit changes to the desired rules
// (internal/network/nft). The kernel's tables are updated one transaction at a time. The desired tables are held in
// memory; a table left by a previous run stays in effect until this run's first change to it replaces it.
//
//	Apply(change) ─▶ wanted tables ─▶ difference ─▶ one transaction ─▶ kernel
//	                      ▲                                             │
//	                      └── repair ◀── changes made by others ◀── nftables monitor
//
// Other software owns tables too, and a packet must pass all of them: an accept in our table does not override a drop
// by Docker, ufw or firewalld. Pod and Service packets therefore carry nft.AcceptMark, and a rule accepting that mark
// is inserted into every foreign base chain that can drop or reject (firewalls.go). These rules have the cluster's name
// as their comment, are restored when the firewall reloads or starts later, and are deleted by Remove. firewalld 2.2
// and newer owns its table exclusively, so it is configured through D-Bus instead (firewalld.go).
package packetfilter
