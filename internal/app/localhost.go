package app

import (
	"github.com/proa-project/proa/internal/cluster/control"
	"github.com/proa-project/proa/internal/cluster/rootless"
	"github.com/proa-project/proa/internal/network/proxy/localhost"
)

// openLocalhost creates the forwarder that serves load balancer ports on a server's loopback addresses. It returns nil
// on an agent, or if localhost ports are disabled.
func (s *system) openLocalhost() *localhost.Forwarder {
	switch {
	case !s.role.hasControlPlane() || !s.config.LocalhostPorts:
	case rootless.Inside():
		s.network.localhost.set(localhost.New(rootless.HostSocket))
	case s.enclave != nil:
		s.network.localhost.set(localhost.New(s.enclave.HostSocket))
	default:
		s.network.localhost.set(localhost.New(nil))
	}
	return s.network.localhost.get()
}

func (s *system) addLocalhostStatus(st *control.Status) {
	if forwarder := s.network.localhost.get(); forwarder != nil {
		st.NotOnLocalhost = forwarder.Failures()
		for _, f := range forwarder.Forwards() {
			st.Localhost = append(st.Localhost, control.Forward{Service: f.Service, Protocol: string(f.Protocol), Port: f.Number, LocalPort: f.Local})
		}
	}
}
