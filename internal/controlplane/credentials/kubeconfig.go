package credentials

import (
	"errors"
	"fmt"
	"os"
	"syscall"

	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/proa-project/proa/internal/controlplane/pki"
	"github.com/proa-project/proa/internal/sys/atomicfile"
)

// WriteKubeconfig writes the admin kubeconfig to path with a newly issued certificate. It preserves the namespace that
// the user has selected.
//
// This is the break-glass credential: it bypasses authorization, and only a key rotation revokes it.
func (c *Set) WriteKubeconfig(server, path string) error {
	admin, err := c.ClusterCA().Client("admin", "system:masters")
	if err != nil {
		return err
	}
	cert, key, err := pki.PEM(admin)
	if err != nil {
		return err
	}
	config := clientcmdapi.NewConfig()
	config.Clusters["proa"] = &clientcmdapi.Cluster{Server: server, CertificateAuthorityData: c.Bundle()}
	config.AuthInfos["admin"] = &clientcmdapi.AuthInfo{ClientCertificateData: cert, ClientKeyData: key}
	config.Contexts["proa"] = &clientcmdapi.Context{Cluster: "proa", AuthInfo: "admin", Namespace: chosenNamespace(path)}
	config.CurrentContext = "proa"
	data, err := clientcmd.Write(*config)
	if err != nil {
		return fmt.Errorf("encode kubeconfig: %w", err)
	}
	err = atomicfile.Write(path, data, 0o600)
	if _, there := os.Stat(path); errors.Is(err, syscall.ENOSPC) && there == nil {
		return nil // the disk is full, but the previous kubeconfig is still valid
	}
	if err != nil {
		return fmt.Errorf("write kubeconfig: %w", err)
	}
	return nil
}

// chosenNamespace returns the namespace that "kubectl config set-context --current --namespace" has put into the
// kubeconfig at path.
func chosenNamespace(path string) string {
	config, err := clientcmd.LoadFromFile(path)
	if err != nil || config.Contexts["proa"] == nil {
		return "" // the kubeconfig is missing or will be regenerated
	}
	return config.Contexts["proa"].Namespace
}
