// Package nodemeta defines Node annotations that several components use.
package nodemeta

import "time"

// WireGuardKey is the annotation with the public key that other nodes use to encrypt traffic to this node's pods.
const WireGuardKey = "proa.dev/wireguard-key"

// HeartbeatInterval is the annotation with which the control plane asks a node to renew its Lease more often than
// DefaultHeartbeatInterval. Its value is a duration.
const HeartbeatInterval = "proa.dev/heartbeat-interval"

// DefaultHeartbeatInterval matches the kubelet's.
const DefaultHeartbeatInterval = 10 * time.Second
