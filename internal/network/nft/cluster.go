package nft

// What the pod network and the packet filter, which opens other firewalls for it, must agree on.
const (
	// VXLANPort is IANA's. WireGuardPort is next to it, so that one rule of a firewall covers both.
	VXLANPort, WireGuardPort = 4789, 4790
	// TunnelPeers is the name of the set with the host addresses of other nodes.
	TunnelPeers = "peers"
)

// IsTunnelPort reports whether a UDP port of the hosts carries the traffic between nodes.
func IsTunnelPort(port uint16) bool { return port == VXLANPort || port == WireGuardPort }

// PodLinkPrefix begins the names of a cluster's pod links. A link name holds 15 bytes.
func PodLinkPrefix(clusterID string) string { return "p" + clusterID[:min(5, len(clusterID))] + "_" }

// VXLANLink is the name of a cluster's plaintext link to other nodes.
func VXLANLink(clusterID string) string { return "proax" + clusterID }

// WireGuardLink is the name of a cluster's encrypted link to other nodes.
func WireGuardLink(clusterID string) string { return "proaw" + clusterID }
