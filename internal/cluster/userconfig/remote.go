package userconfig

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strings"

	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/proa-project/proa/internal/cluster/kubeconfig"
	"github.com/proa-project/proa/internal/controlplane/membership/join"
)

// ServerURLs returns the API server URLs to put in a kubeconfig for other hosts. If the user specified a server
// ("named"), only its URL is returned. Otherwise there is one URL per HOST:PORT in "all". Defaults are taken from
// "local", the URL of this host's API server.
func ServerURLs(local, named string, all []string) (urls []string, err error) {
	if named != "" {
		u, err := completeURL(local, named)
		return []string{u}, err
	}
	for _, s := range all {
		urls = append(urls, "https://"+s)
	}
	if len(urls) == 0 { // the cluster has never had another server
		u, err := ExternalURL(local)
		return []string{u}, err
	}
	return urls, nil
}

// completeURL expands a host name, address or partial URL to a full server URL. The port defaults to the local
// server's.
func completeURL(local, server string) (string, error) {
	usual, err := url.Parse(local)
	if err != nil {
		return "", fmt.Errorf("server of the kubeconfig: %w", err)
	}
	if net.ParseIP(server).To4() == nil && net.ParseIP(server) != nil {
		server = "[" + server + "]"
	}
	if !strings.Contains(server, "://") {
		server = "https://" + server
	}
	u, err := url.Parse(server)
	if err == nil && (u.Scheme != "https" || u.Hostname() == "") {
		err = errors.New("want https://HOST:PORT")
	}
	if err != nil {
		return "", fmt.Errorf("--server %s: %w", server, err)
	}
	u.Host = net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), usual.Port()))
	return u.String(), nil
}

// ExternalURL returns the API server's URL with this host's outgoing address as host.
func ExternalURL(local string) (string, error) {
	u, err := url.Parse(local)
	if err != nil {
		return "", fmt.Errorf("server of the kubeconfig: %w", err)
	}
	// Connecting a UDP socket sends nothing, but selects the source address.
	conn, err := net.Dial("udp4", "203.0.113.1:9")
	if err != nil {
		conn, err = net.Dial("udp6", "[2001:db8::1]:9")
	}
	if err != nil {
		return "", errors.New("this host has no external address: specify one that the other host can reach with --server https://ADDRESS:" + u.Port())
	}
	defer conn.Close()
	host, _, err := net.SplitHostPort(conn.LocalAddr().String())
	if err != nil {
		return "", err
	}
	u.Host = net.JoinHostPort(host, u.Port())
	return u.String(), nil
}

// Remote returns a kubeconfig with a context for each URL. It sets tls-server-name to a name that is in every server's
// certificate, so verification does not depend on the URL.
func Remote(access kubeconfig.Access, urls []string) ([]byte, error) {
	config := clientcmdapi.NewConfig()
	config.CurrentContext = "proa"
	config.AuthInfos["proa-admin"] = &clientcmdapi.AuthInfo{ClientCertificateData: access.Cert, ClientKeyData: access.Key}
	for i, u := range urls {
		name := "proa"
		if i > 0 {
			name = fmt.Sprint("proa-", i+1)
		}
		config.Clusters[name] = &clientcmdapi.Cluster{Server: u, TLSServerName: join.ServerName, CertificateAuthorityData: access.CA}
		config.Contexts[name] = &clientcmdapi.Context{Cluster: name, AuthInfo: "proa-admin"}
	}
	return clientcmd.Write(*config)
}
