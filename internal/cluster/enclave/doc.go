// Package enclave gives a data directory network, UTS and mount namespaces that are attached to the host, so that a node
// or a whole cluster can run there as if on another host.
//
//	host ── p<id> 198.19.7.1/30 ──veth── eth0 198.19.7.2/30 ── enclave
//
// Such a set of namespaces is called an enclave. Its outbound traffic goes through NAT on the host. Only the host and
// the enclaves of the same group can open connections to it. It has IPv4 only.
//
// The namespaces are bind-mounted in the run directory, so they outlive every process until Remove or a reboot. Mounts
// propagate from the host into the enclave, but not back. The kubelet's well-known directories are private to it.
package enclave
