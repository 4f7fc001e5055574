package adapter

import (
	"crypto/tls"

	"github.com/proa-project/proa/internal/controlplane/apiserver"
	"github.com/proa-project/proa/internal/controlplane/credentials"
	"github.com/proa-project/proa/internal/controlplane/pki"
)

// APIKeys converts a server's credentials to the keys that the API server uses.
func APIKeys(issued *credentials.Issued) (k apiserver.Keys, err error) {
	cas := issued.Keyring.Trust().CAs
	k = apiserver.Keys{
		ClientCA: cas, RootCA: cas, Proxy: apiserver.Proxy{CA: issued.Keyring.FrontProxyCAs(), Name: credentials.FrontProxyName},
		Kubelet: &tls.Config{Certificates: []tls.Certificate{issued.KubeletClient}, RootCAs: issued.Pool, MinVersion: tls.VersionTLS12},
	}
	for _, keys := range issued.Keyring.Trusted() {
		k.ServiceAccountKeys = append(k.ServiceAccountKeys, keys.CA.ServiceAccountKey)
	}
	if k.ServingCert, k.ServingKey, err = pki.PEM(issued.Serving); err != nil {
		return k, err
	}
	k.Proxy.Cert, k.Proxy.Key, err = pki.PEM(issued.FrontProxy)
	return k, err
}
