package config

import (
	"net/netip"

	"github.com/proa-project/proa/internal/config/kubeversion"
)

// EtcdServer has the flags of etcd that envtest sets.
type EtcdServer struct {
	DataDir   string
	ListenURL string // URL to listen on for client requests
	NoFsync   bool
}

// APIServer has the flags of kube-apiserver that envtest sets.
type APIServer struct {
	Kubernetes           kubeversion.Selection
	BindAddress          string
	SecurePort           int
	CertDir              string // contains apiserver.crt and apiserver.key
	ClientCAFile         string
	EtcdServers          []string
	ServiceAccountIssuer string
	SigningKeyFile       string // key that signs service account tokens
	ServiceCIDRs         []netip.Prefix
	AdmissionFile        string
	EnabledAdmission     []string
	DisabledAdmission    []string
}
