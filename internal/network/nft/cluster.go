package nft

// Constants for the tunnels between nodes. Package podnet creates the tunnels, and package packetfilter allows their
// traffic through host firewalls.
const (
	// VXLANPort is the IANA-assigned port. WireGuardPort is adjacent, so that one firewall rule covers both.
	VXLANPort, WireGuardPort = 4789, 4790
	// TunnelPeers is the name of the set with the host addresses of other nodes.
	TunnelPeers = "peers"
)

// IsTunnelPort reports whether port is the UDP port of the VXLAN or WireGuard tunnel between nodes.
func IsTunnelPort(port uint16) bool { return port == VXLANPort || port == WireGuardPort }

// PodLinkPrefix returns the name prefix of a cluster's pod links. Link names are limited to 15 bytes.
func PodLinkPrefix(clusterID string) string { return "p" + clusterID[:min(5, len(clusterID))] + "_" }

// VXLANLink is the name of a cluster's plaintext link to other nodes.
func VXLANLink(clusterID string) string { return "proax" + clusterID }

// WireGuardLink is the name of a cluster's encrypted link to other nodes.
func WireGuardLink(clusterID string) string { return "proaw" + clusterID }
