package app

import (
	"github.com/proa-project/proa/internal/cluster/control"
	"github.com/proa-project/proa/internal/cluster/rootless"
	"github.com/proa-project/proa/internal/network/proxy/localhost"
)

// openLocalhost returns what serves load balancer ports on a server's loopback addresses, or nil.
func (s *system) openLocalhost() *localhost.Forwarder {
	switch {
	case !s.role.hasControlPlane() || !s.config.LocalhostPorts:
	case rootless.Inside():
		s.network.localhost.set(localhost.New(rootless.HostSocket))
	default:
		s.network.localhost.set(localhost.New(nil))
	}
	return s.network.localhost.get()
}

func (s *system) localhostForwards() (all []control.Forward) {
	if forwarder := s.network.localhost.get(); forwarder != nil {
		for _, f := range forwarder.Forwards() {
			all = append(all, control.Forward{Service: f.Service, Protocol: string(f.Protocol), Port: f.Number, LocalPort: f.Local})
		}
	}
	return all
}
