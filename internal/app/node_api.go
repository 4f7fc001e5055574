package app

import (
	"crypto/tls"
	"crypto/x509"
	"net"
	"net/http"

	"github.com/proa-project/proa/internal/cluster/host"
	"github.com/proa-project/proa/internal/controlplane/pki"
	"github.com/proa-project/proa/internal/node/httpapi"
)

// listenKubelet determines whether this is the primary cluster, and opens the node's HTTPS port.
func (s *system) listenKubelet() (err error) {
	s.node.primary = host.ClaimPrimary(s.layout, s.log)
	s.node.listener, err = host.ListenKubelet(s.layout, &s.cluster, int(s.node.settings.Port), s.node.primary, s.log)
	return err
}

func (s *system) kubeletPort() int { return s.node.listener.Addr().(*net.TCPAddr).Port }

func (p *nodeAgent) newHTTPServer() (*httpapi.Server, error) {
	logs := ""
	if p.node.settings.LogFiles {
		logs = p.layout.Logs()
	}
	return httpapi.New(httpapi.Config{
		NodeName:     p.cluster.Node,
		ServingCert:  p.servingCert,
		ClientCA:     pki.Pool(p.authority()),
		Authenticate: httpapi.TokenReviews(p.kube.client),
		Authorize:    httpapi.SubjectAccessReviews(p.kube.client),
		Pods:         p.agent,
		Runtime:      p.runtime,
		Streams:      p.streams,
		Stats:        p.stats.Summary,
		Metrics:      p.metricsPages(),
		Configz:      p.node.settings.Configuration,
		Flags:        p.config.Flags,
		AddRoutes:    p.addRemoteCommands,
		PodLogs:      p.layout.PodLogs(),
		NodeLogs:     logs,
		LogQueries:   p.node.settings.LogQueries,
		Log:          p.log,
	})
}

// inProcessNode returns the HTTP API of this host's node for the API server alongside it.
func (s *system) inProcessNode(name string) http.Handler {
	if api := s.node.api.get(); api != nil && name == s.cluster.Node {
		return api.Trusted()
	}
	return nil
}

// servingCert returns the certificate of the node's HTTPS server.
func (s *system) servingCert() (*tls.Certificate, error) {
	if s.role == RoleAgent {
		return s.node.member.get().ServingCert()
	}
	return s.controlPlane.credentials.get().NodeServing(), nil
}

// authority returns the cluster's certificate authority.
func (s *system) authority() *x509.Certificate {
	if s.role == RoleAgent {
		return s.node.member.get().CA()
	}
	return s.controlPlane.credentials.get().Authority.Certificate()
}
