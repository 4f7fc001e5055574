package nft

// Constants for the tunnels between nodes. Package podnet creates the tunnels, and package packetfilter allows their
// traffic through host firewalls.
const (
	// VXLANPort is the IANA-assigned port. WireGuardPort is adjacent, so that one firewall rule covers both.
	VXLANPort, WireGuardPort = 4789, 4790
	// TunnelPeers is the name of the set with the host addresses of other nodes.
	TunnelPeers = "peers"
)

// Names of the sets that package proxy fills, and for which host firewalls are opened.
const (
	// EndpointSockets has the address, protocol and port of Services' endpoints on this host, which other nodes must reach.
	EndpointSockets = "endpoint_sockets"
	// PublishedSockets has those that all hosts must reach.
	PublishedSockets = "published_sockets"
	// OtherNodes has the InternalIPs of other hosts. Unlike TunnelPeers, it has them in both families.
	OtherNodes = "other_nodes"
)

// PodLinkPrefix returns the name prefix of a cluster's pod links. Link names are limited to 15 bytes.
func PodLinkPrefix(clusterID string) string { return "p" + clusterID[:min(5, len(clusterID))] + "_" }

// VXLANLink is the name of a cluster's plaintext link to other nodes.
func VXLANLink(clusterID string) string { return "proax" + clusterID }

// WireGuardLink is the name of a cluster's encrypted link to other nodes.
func WireGuardLink(clusterID string) string { return "proaw" + clusterID }
