package cli

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strings"

	"github.com/spf13/cobra"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/proa-project/proa/internal/cluster/kubeconfig"
	"github.com/proa-project/proa/internal/controlplane/membership/join"
)

func newKubeconfig(findCluster clusterFinder) *cobra.Command {
	var server string
	cmd := &cobra.Command{
		Use:   "kubeconfig",
		Short: "Print a kubeconfig file for other machines",
		Long: `Print a kubeconfig file with which kubectl on another machine administers the cluster.

It has a context for each of the cluster's servers: proa, proa-2, proa-3. If a name leads to
the addresses of all servers, name it with --server: kubectl then uses any that answers.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			l, err := findCluster()
			if err != nil {
				return err
			}
			if err := useKubeconfig(l); err != nil {
				return err
			}
			access, err := kubeconfig.Read(l.Kubeconfig(), l.Data)
			if err != nil {
				return err
			}
			urls, err := serverURLs(access.Server, server, join.Servers(l.Node()))
			if err != nil {
				return err
			}
			text, err := remoteKubeconfig(access, urls)
			if err != nil {
				return err
			}
			_, err = cmd.OutOrStdout().Write(text)
			return err
		},
	}
	cmd.Flags().StringVar(&server, "server", "", "URL, name or address of the API server, as the other machine reaches it (default: the addresses of all servers)")
	return cmd
}

// serverURLs returns the URL of the named server or, without a name, those of all servers, which are
// HOST:PORT. local is the URL for this machine.
func serverURLs(local, named string, all []string) (urls []string, err error) {
	if named != "" {
		u, err := completeURL(local, named)
		return []string{u}, err
	}
	for _, s := range all {
		urls = append(urls, "https://"+s)
	}
	if len(urls) == 0 { // it has always been alone
		u, err := externalURL(local)
		return []string{u}, err
	}
	return urls, nil
}

// completeURL adds what is missing to a server's URL, name or address. The port is that of local.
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

// remoteKubeconfig returns a kubeconfig file with a context for each URL. The certificates are
// verified by the name that all servers have, whatever the URL says.
func remoteKubeconfig(access kubeconfig.Access, urls []string) ([]byte, error) {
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
