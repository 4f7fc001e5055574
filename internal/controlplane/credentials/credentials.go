package credentials

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/proa-project/proa/internal/config"
	"github.com/proa-project/proa/internal/controlplane/pki"
)

// Set has the certificates of the control plane. They are issued at every start by
// the CAs of the data directory.
type Set struct {
	Authority     *pki.Authority
	frontProxyCA  *pki.Authority // the front proxy's CA
	nodeCA        *pki.Authority // for the serving certificates of joined nodes
	nodeRanges    []netip.Prefix
	KubeletClient tls.Certificate // client certificate of the API server for nodes

	names []string // DNS names and addresses of the API server
	addrs []net.IP
	node  string

	mu      sync.Mutex
	serving tls.Certificate // of the API server
	kubelet tls.Certificate // serving certificate of the node's HTTPS server
	issued  time.Time       // when these two were issued
}

// FrontProxyName is the common name of the API server's front proxy certificate, as kubeadm
// calls it.
const FrontProxyName = "front-proxy-client"

// FrontProxy returns the certificate that the API server presents to aggregated API servers.
func (c *Set) FrontProxy() (ca, cert, key []byte, err error) {
	client, err := c.frontProxyCA.InternalClient(FrontProxyName)
	if err != nil {
		return nil, nil, nil, err
	}
	cert, key, err = pki.PEM(client)
	return c.frontProxyCA.CertPEM(), cert, key, err
}

// Issue opens the CAs in dir and issues the control plane's certificates. The CAs
// are created unless the cluster exists.
func Issue(dir string, c config.Cluster, exists bool) (*Set, error) {
	open := pki.Open
	if exists {
		open = pki.OpenExisting
	}
	authority, err := open(dir)
	if errors.Is(err, pki.ErrLost) {
		return nil, fmt.Errorf("%w\nNo client can authenticate without it. `proa restore --settings` restores the keys from the latest snapshot and keeps the cluster state", err)
	}
	if err != nil {
		return nil, err
	}
	creds := &Set{
		Authority: authority, node: c.Node, nodeRanges: c.Ranges.Clusters(),
		names: []string{"kubernetes", "kubernetes.default", "kubernetes.default.svc", "kubernetes.default.svc.cluster.local", "localhost", c.Node},
		addrs: append(hostIPs(), c.ServiceAddr().AsSlice()),
	}
	for _, a := range c.NodeAddrs() {
		creds.addrs = append(creds.addrs, a.AsSlice())
	}
	if creds.frontProxyCA, err = pki.OpenFrontProxy(dir); err != nil {
		return nil, err
	}
	if creds.nodeCA, err = authority.NodeServingCA(slices.Concat(c.Ranges.Services(), asPrefixes(creds.addrs))); err != nil {
		return nil, err
	}
	if creds.KubeletClient, err = authority.InternalClient(pki.KubeletClientUser); err != nil {
		return nil, err
	}
	return creds, creds.issueServing()
}

func asPrefixes(ips []net.IP) (prefixes []netip.Prefix) {
	for _, ip := range ips {
		if a, ok := netip.AddrFromSlice(ip); ok {
			prefixes = append(prefixes, netip.PrefixFrom(a.Unmap(), a.Unmap().BitLen()))
		}
	}
	return prefixes
}

// ClusterCA returns the CA that clients trust.
func (c *Set) ClusterCA() *pki.Authority { return c.Authority }

// NodeServingCA returns the CA of joined nodes' serving certificates. It excludes the API server's names and addresses.
func (c *Set) NodeServingCA() *pki.Authority { return c.nodeCA }

// NodeRanges returns the cluster's pod ranges, from which nodes have their addresses.
func (c *Set) NodeRanges() []netip.Prefix { return c.nodeRanges }

// issueServing issues new serving certificates.
func (c *Set) issueServing() error {
	serving, err := c.Authority.Serving("kube-apiserver", c.names, c.addrs)
	if err != nil {
		return err
	}
	kubelet, err := c.Authority.Serving("system:node:"+c.node, []string{c.node, "localhost"}, c.addrs)
	if err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.serving, c.kubelet, c.issued = serving, kubelet, time.Now()
	return nil
}

// ServingPEM returns the API server's certificate and key. The chain includes the CA:
// hosts that join know only its hash.
func (c *Set) ServingPEM() (cert, key []byte, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	cert, key, err = pki.PEM(c.serving)
	return append(cert, c.Authority.CertPEM()...), key, err
}

// NodeServing returns the certificate of the node's HTTPS server.
func (c *Set) NodeServing() *tls.Certificate {
	c.mu.Lock()
	defer c.mu.Unlock()
	current := c.kubelet
	return &current
}

// hostIPs returns the loopback addresses and the addresses that the host has now.
func hostIPs() []net.IP {
	addrs := []net.IP{net.IPv4(127, 0, 0, 1), net.IPv6loopback}
	have, err := net.InterfaceAddrs()
	if err != nil {
		return addrs
	}
	for _, a := range have {
		if n, ok := a.(*net.IPNet); ok && !n.IP.IsLoopback() && !n.IP.IsLinkLocalUnicast() {
			addrs = append(addrs, n.IP)
		}
	}
	return addrs
}
