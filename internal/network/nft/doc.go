// Package nft holds nftables rules as values.
//
// Components compile what they want into a Change of a Table; internal/network/packetfilter
// applies it to the kernel and keeps it there. Every statement carries its text in
// the syntax of nft(8) beside its kernel expressions, so a test reads what a
// compiler prints.
//
//	ip.Saddr().In(pods)                    ip saddr 10.42.0.0/16
//	VerdictMap("services", ip.Daddr(), …)  ip daddr . meta l4proto . th dport vmap @services
package nft
