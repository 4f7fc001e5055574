// Package nodemeta defines Node annotations that nodes write and that admission checks.
package nodemeta

// WireGuardKey is the annotation with the public key that other nodes use to encrypt traffic to this node's pods.
const WireGuardKey = "proa.dev/wireguard-key"
