// Package join makes this host a node of a cluster whose control plane runs on another host. It is the TLS
// bootstrapping of the kubelet.
//
// Its input is the URL of the API server, the hash of the cluster's CA and a bootstrap token. Its output is the client
// configuration of the node and the certificate of the node's HTTPS server. The CA certificate and the node's keys are
// kept in one directory.
//
//	the server's certificate chain ─ contains the CA with that hash? ─▶ ca.crt
//	token ─▶ CertificateSigningRequest ─ signed by the cluster ─▶ client-current.pem
//	client certificate ─▶ CertificateSigningRequest ─▶ serving-current.pem
//
// A host that becomes a server gets the cluster's keys instead: its token has a key that decrypts a Secret, see
// OfferSettings and FetchSettings.
//
// The node knows all servers of its cluster (servers.go), and fails over from one that cannot serve (failover.go).
//
// Hash and token are needed once: the node renews its certificates itself. A node that was off until its client
// certificate had expired needs a new token.
package join
