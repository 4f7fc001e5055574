package credentials

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/proa-project/proa/internal/config"
	"github.com/proa-project/proa/internal/controlplane/pki"
	"github.com/proa-project/proa/internal/sys/advice"
)

// FrontProxyName is the common name of the API server's front proxy certificate, as in kubeadm.
const FrontProxyName = "front-proxy-client"

// Set holds the control plane's certificates. They are issued at every start, and reissued before they expire or when the
// keyring changes.
type Set struct {
	dir        string
	node       string
	names      []string // DNS names of the API server
	reserved   []string // the domains of the names that the user has added; no node may get a certificate for them
	addrs      []net.IP
	services   []netip.Prefix
	nodeRanges []netip.Prefix

	writing  sync.Mutex // serializes WriteKubeconfig, so that the last file has the latest CA
	userKeys pki.UserKeys

	issuing sync.Mutex // serializes updates of the current field
	current atomic.Pointer[Issued]

	mu      sync.Mutex
	changed chan struct{}
}

// Issued holds the certificates issued from one keyring. They are immutable.
type Issued struct {
	Keyring pki.Keyring
	Pool    *x509.CertPool // the trusted cluster CAs
	// Serving is the API server's certificate. Its chain includes the CA, because joining hosts know only its hash.
	Serving       tls.Certificate
	NodeServing   tls.Certificate // serving certificate of this host's node
	KubeletClient tls.Certificate // the API server's client certificate for nodes
	FrontProxy    tls.Certificate // the API server's client certificate for aggregated API servers

	nodeCA *pki.Authority
	at     time.Time
}

// Issue loads the keys in dir and issues the control plane's certificates. If the exists argument is false, the cluster
// is new and Issue generates the keys first. The API server's certificate is also valid for the given names and addresses.
func Issue(dir string, c config.Cluster, exists bool, names ...string) (*Set, error) {
	keyring, err := pki.OpenKeyring(dir, exists)
	if errors.Is(err, pki.ErrLost) {
		return nil, advice.Errorf("%w\nNo client can authenticate without it. %s restores the keys from the latest snapshot and keeps the cluster state",
			err, advice.Run("restore --settings"))
	}
	if err != nil {
		return nil, err
	}
	creds := &Set{
		dir: dir, node: c.Node, services: c.Ranges.Services(), nodeRanges: c.Ranges.Clusters(), changed: make(chan struct{}),
		names: []string{"kubernetes", "kubernetes.default", "kubernetes.default.svc", "kubernetes.default.svc.cluster.local", "localhost", c.Node},
		addrs: append(hostIPs(), c.ServiceAddr().AsSlice()),
	}
	for _, a := range c.NodeAddrs() {
		creds.addrs = append(creds.addrs, a.AsSlice())
	}
	for _, name := range names {
		if ip := net.ParseIP(name); ip != nil {
			creds.addrs = append(creds.addrs, ip)
		} else {
			creds.names, creds.reserved = append(creds.names, name), append(creds.reserved, strings.TrimPrefix(name, "*."))
		}
	}
	return creds, creds.issue(keyring)
}

// Use saves a keyring and issues new certificates from it. The API server uses them after Renewal.Apply.
func (c *Set) Use(k pki.Keyring) error {
	c.issuing.Lock()
	defer c.issuing.Unlock()
	if err := k.Save(c.dir); err != nil {
		return fmt.Errorf("save the cluster's keys: %w", err)
	}
	return c.issue(k)
}

// AddAddress issues new certificates that are also valid for an address. It must be called before they are served.
func (c *Set) AddAddress(addr netip.Addr) error {
	c.issuing.Lock()
	defer c.issuing.Unlock()
	c.addrs = append(c.addrs, addr.AsSlice())
	return c.issue(c.Keyring())
}

func (c *Set) reissue() error {
	c.issuing.Lock()
	defer c.issuing.Unlock()
	return c.issue(c.Keyring())
}

func (c *Set) issue(k pki.Keyring) (err error) {
	ca, next := k.Signing.CA, &Issued{Keyring: k, Pool: x509.NewCertPool(), at: time.Now()}
	next.Pool.AppendCertsFromPEM(k.Trust().CAs)
	if next.Serving, err = ca.Serving("kube-apiserver", c.names, c.addrs); err != nil {
		return err
	}
	if len(next.Serving.Certificate) == 1 {
		next.Serving.Certificate = append(next.Serving.Certificate, ca.Certificate().Raw)
	}
	if next.NodeServing, err = ca.Serving("system:node:"+c.node, []string{c.node, "localhost"}, c.addrs); err != nil {
		return err
	}
	if next.KubeletClient, err = ca.InternalClient(pki.KubeletClientUser); err != nil {
		return err
	}
	if next.FrontProxy, err = k.Signing.FrontProxy.InternalClient(FrontProxyName); err != nil {
		return err
	}
	if next.nodeCA, err = ca.NodeServingCA(slices.Concat(c.services, asPrefixes(c.addrs)), c.reserved...); err != nil {
		return err
	}
	c.current.Store(next)
	return nil
}

func asPrefixes(ips []net.IP) (prefixes []netip.Prefix) {
	for _, ip := range ips {
		if a, ok := netip.AddrFromSlice(ip); ok {
			prefixes = append(prefixes, netip.PrefixFrom(a.Unmap(), a.Unmap().BitLen()))
		}
	}
	return prefixes
}

// Current returns the certificates in use.
func (c *Set) Current() *Issued { return c.current.Load() }

// Keyring returns the keys in use.
func (c *Set) Keyring() pki.Keyring { return c.Current().Keyring }

// ClusterCA returns the signing CA.
func (c *Set) ClusterCA() *pki.Authority { return c.Keyring().Signing.CA }

// NodeServingCA returns the CA that signs the serving certificates of joined nodes. That CA cannot sign for the API
// server's names and addresses.
func (c *Set) NodeServingCA() *pki.Authority { return c.Current().nodeCA }

// NodeRanges returns the CIDRs from which nodes get their addresses. These are the cluster's pod CIDRs, because each
// node uses the first address of its own pod CIDR.
func (c *Set) NodeRanges() []netip.Prefix { return c.nodeRanges }

// Bundle returns the trusted cluster CAs in PEM.
func (c *Set) Bundle() []byte { return c.Keyring().Trust().CAs }

// Adopt returns the cluster's trusted CAs and key rotation state. It implements RotationSource for the server's own
// node. It does not renew that node's certificates, because the Set reissues them whenever the keys change.
func (c *Set) Adopt(context.Context) (pki.Trust, error) { return c.Keyring().Trust(), nil }

// ServeHTTP responds with the cluster's trusted CAs and key rotation state as JSON. It serves pki.TrustPath.
func (c *Set) ServeHTTP(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(c.Keyring().Trust()) // fails only if the client has disconnected
}

// Changed returns a channel that is closed when the API server next gets new certificates.
func (c *Set) Changed() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.changed
}

func (c *Set) notify() {
	c.mu.Lock()
	defer c.mu.Unlock()
	close(c.changed)
	c.changed = make(chan struct{})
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
