// Package packetfilter keeps a cluster's nftables rules in the kernel.
//
// In: changes of the wanted rules, as values (internal/network/nft), from the compilers
// of services, host ports and network policies. Out: the kernel's tables, changed in
// one transaction at a time. State: the wanted tables, in memory; what an earlier run
// left in the kernel stays in force until a table's first change of this run
// replaces it.
//
//	Apply(change) ─▶ wanted tables ─▶ difference ─▶ one transaction ─▶ kernel
//	                      ▲                                             │
//	                      └── repair ◀── changes made by others ◀── nftables monitor
//
// Other programs own tables too, and a packet must pass all of them: an accept in
// our table does not undo a drop in docker's, ufw's or firewalld's. So packets of pods
// and services carry nft.AcceptMark, and a rule that accepts the mark stands in every
// foreign base chain that can drop or reject (firewalls.go). These rules bear the
// cluster's name as their comment, are put back when the firewall is reloaded or
// starts later, and are removed by Remove. firewalld 2.2 and newer lets nobody else change
// its table, and is configured through D-Bus instead (firewalld.go).
package packetfilter
