package app

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"sync"
	"syscall"
	"time"

	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/proa-project/proa/internal/controlplane/apiserver"
	"github.com/proa-project/proa/internal/controlplane/pki"
	"github.com/proa-project/proa/internal/sys/atomicfile"
)

// credentials has the certificates of the control plane. They are issued at every start by
// the CAs of the data folder.
type credentials struct {
	authority     *pki.Authority
	frontProxyCA  *pki.Authority  // the front proxy's CA
	kubeletClient tls.Certificate // client certificate of the API server for nodes

	names []string // DNS names and addresses of the API server
	addrs []net.IP
	node  string

	mu      sync.Mutex
	serving tls.Certificate // of the API server
	kubelet tls.Certificate // serving certificate of the node's HTTPS server
	issued  time.Time       // when these two were issued
}

// frontProxyName is the common name of the API server's front proxy certificate, as kubeadm
// calls it.
const frontProxyName = "front-proxy-client"

// frontProxy returns the certificate that the API server presents to aggregated API servers.
func (c *credentials) frontProxy() (apiserver.Proxy, error) {
	client, err := c.frontProxyCA.InternalClient(frontProxyName)
	if err != nil {
		return apiserver.Proxy{}, err
	}
	cert, key, err := pki.PEM(client)
	return apiserver.Proxy{CA: c.frontProxyCA.CertPEM(), Cert: cert, Key: key, Name: frontProxyName}, err
}

// issueCredentials opens the CAs in dir and issues the control plane's certificates. The CAs
// are created unless the cluster exists.
func issueCredentials(dir string, c cluster, exists bool) (*credentials, error) {
	open := pki.Open
	if exists {
		open = pki.OpenExisting
	}
	authority, err := open(dir)
	if errors.Is(err, pki.ErrLost) {
		return nil, fmt.Errorf("%w\nWithout it nobody can log in. `proa restore --settings` brings the keys back from the latest snapshot and keeps the state", err)
	}
	if err != nil {
		return nil, err
	}
	creds := &credentials{
		authority: authority, node: c.Node,
		names: []string{"kubernetes", "kubernetes.default", "kubernetes.default.svc", "kubernetes.default.svc.cluster.local", "localhost", c.Node},
		addrs: append(machineIPs(), c.serviceAddr().AsSlice()),
	}
	for _, a := range c.nodeAddrs() {
		creds.addrs = append(creds.addrs, a.AsSlice())
	}
	if creds.frontProxyCA, err = pki.OpenFrontProxy(dir); err != nil {
		return nil, err
	}
	if creds.kubeletClient, err = authority.InternalClient("kube-apiserver-kubelet-client", "system:masters"); err != nil {
		return nil, err
	}
	return creds, creds.issueServing()
}

// issueServing issues new serving certificates.
func (c *credentials) issueServing() error {
	serving, err := c.authority.Serving("kube-apiserver", c.names, c.addrs)
	if err != nil {
		return err
	}
	kubelet, err := c.authority.Serving("system:node:"+c.node, []string{c.node, "localhost"}, c.addrs)
	if err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.serving, c.kubelet, c.issued = serving, kubelet, time.Now()
	return nil
}

// servingPEM returns the API server's certificate and key. The chain includes the CA:
// machines that join know only its hash.
func (c *credentials) servingPEM() (cert, key []byte, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	cert, key, err = pki.PEM(c.serving)
	return append(cert, c.authority.CertPEM()...), key, err
}

// nodeServing returns the certificate of the node's HTTPS server.
func (c *credentials) nodeServing() *tls.Certificate {
	c.mu.Lock()
	defer c.mu.Unlock()
	current := c.kubelet
	return &current
}

// machineIPs returns the loopback addresses and the addresses that the machine has now.
func machineIPs() []net.IP {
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

// writeKubeconfig writes the administrator's kubeconfig to path, with a certificate that
// is new at every start. The namespace that the user has chosen in it stays.
func (c *credentials) writeKubeconfig(server, path string) error {
	admin, err := c.authority.Client("admin", "system:masters")
	if err != nil {
		return err
	}
	cert, key, err := pki.PEM(admin)
	if err != nil {
		return err
	}
	config := clientcmdapi.NewConfig()
	config.Clusters["proa"] = &clientcmdapi.Cluster{Server: server, CertificateAuthorityData: c.authority.CertPEM()}
	config.AuthInfos["admin"] = &clientcmdapi.AuthInfo{ClientCertificateData: cert, ClientKeyData: key}
	config.Contexts["proa"] = &clientcmdapi.Context{Cluster: "proa", AuthInfo: "admin", Namespace: chosenNamespace(path)}
	config.CurrentContext = "proa"
	data, err := clientcmd.Write(*config)
	if err != nil {
		return fmt.Errorf("encode kubeconfig: %w", err)
	}
	err = atomicfile.Write(path, data, 0o600)
	if _, there := os.Stat(path); errors.Is(err, syscall.ENOSPC) && there == nil {
		return nil // the one of the last start is still valid
	}
	if err != nil {
		return fmt.Errorf("write kubeconfig: %w", err)
	}
	return nil
}

// chosenNamespace returns the namespace that "kubectl config set-context --current --namespace" has put into the kubeconfig at path.
func chosenNamespace(path string) string {
	config, err := clientcmd.LoadFromFile(path)
	if err != nil || config.Contexts["proa"] == nil {
		return "" // there is none yet, or it is made anew
	}
	return config.Contexts["proa"].Namespace
}
