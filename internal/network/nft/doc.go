// Package nft represents nftables rules as values.
//
// Components compile their desired rules into a Change of a Table; internal/network/packetfilter applies it to the
// kernel and reconciles it. Every statement carries its nft(8) text alongside its kernel expressions, so tests can
// assert on readable output.
//
//	ip.Saddr().In(pods)                    ip saddr 10.42.0.0/16
//	VerdictMap("services", ip.Daddr(), …)  ip daddr . meta l4proto . th dport vmap @services
package nft
