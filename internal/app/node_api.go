package app

import (
	"crypto/tls"
	"crypto/x509"
	"net"
	"net/http"

	"github.com/proa-project/proa/internal/cluster/host"
	"github.com/proa-project/proa/internal/node/httpapi"
)

// listenKubelet determines whether this is the primary cluster, and opens the node's HTTPS port.
func (s *system) listenKubelet() (err error) {
	s.node.primary = s.isPrimary()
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
		ClientCA:     p.authorities,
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
	return &s.controlPlane.credentials.get().Current().NodeServing, nil
}

// authorities returns the cluster CAs that are trusted now.
func (s *system) authorities() *x509.CertPool {
	if s.role == RoleAgent {
		return s.node.member.get().Pool()
	}
	return s.controlPlane.credentials.get().Current().Pool
}
