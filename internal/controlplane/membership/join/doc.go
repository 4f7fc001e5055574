// Package join makes this host a node of a cluster whose control plane runs on another host. It is the TLS
// bootstrapping of the kubelet.
//
// Given the API server's URL, the hash of the cluster CA and a bootstrap token, the package obtains the node's client
// configuration and serving certificate. The CA certificate and the node's keys are stored in one directory.
//
//	the server's certificate chain ─ contains the CA with that hash? ─▶ ca.crt
//	token ─▶ CertificateSigningRequest ─ signed by the cluster ─▶ client-current.pem
//	client certificate ─▶ CertificateSigningRequest ─▶ serving-current.pem
//
// A host that joins as a server downloads the cluster's keys from an encrypted Secret. Its join token contains the
// decryption key; see OfferSettings and FetchSettings.
//
// The node keeps a list of all API servers (servers.go), and fails over when the current one is unhealthy
// (failover.go).
//
// The CA hash and the bootstrap token are needed only for the first join. After that, the node renews its own
// certificates. It needs a new token only if its client certificate expires while it is offline.
package join
