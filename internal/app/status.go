package app

import (
	"context"
	"os"

	"github.com/proa-project/proa/internal/cluster/control"
	"github.com/proa-project/proa/internal/config/version"
	"github.com/proa-project/proa/internal/controlplane/membership/etcdmember"
	"github.com/proa-project/proa/internal/runtime/cri"
)

func (s *system) status() control.Status {
	st := s.statusWithoutProblem()
	if st.Ready {
		err := s.problem(context.Background())
		if err == nil && s.role.hasNode() {
			err = s.podRange().Limit(*s.node.nodes.get())
		}
		if err == nil && s.role == RoleAgent {
			err = s.agentProblem(context.Background())
		}
		if err == nil {
			err = s.networkProblem()
		}
		if err == nil && s.builtInRuntime() {
			err = cri.SELinuxProblem()
		}
		if eviction := s.node.eviction.get(); err == nil && eviction != nil {
			err = eviction.Problem(context.Background())
		}
		if err != nil {
			st.Problem = err.Error()
		}
	}
	s.addServerHealth(&st)
	return st
}

// statusWithoutProblem also runs during startup, so it reports only the components that exist so far.
func (s *system) statusWithoutProblem() control.Status {
	ready, stage := s.progress.get()
	st := control.Status{
		Running:   true,
		Ready:     ready,
		Stage:     stage,
		PID:       os.Getpid(),
		KeeperPID: int(s.containers.keeperPID.Load()),
		Node:      s.cluster.Node,
		DataDir:   s.layout.Data,
		CRISocket: s.layout.CRI(),
		Version:   version.Proa,
		Expiry:    s.expiry(),
	}
	s.addLocalhostStatus(&st)
	st.Registry, st.RegistryProblem = s.containers.registry.get().State()
	if s.node.member.get() != nil {
		st.APIServer = s.cluster.URL()
	}
	if s.controlPlane.api.get() != nil {
		st.Servers = etcdmember.ServerNames(s.controlPlane.etcd.get(), s.controlPlane.servers.get())
		if st.Quorum = 1; s.cluster.Etcd == nil {
			st.Quorum = len(st.Servers)/2 + 1
		}
		st.APIServer, st.Kubeconfig = s.cluster.URL(), s.layout.Kubeconfig()
	}
	if proxy, err := s.proxy.Configured(); err == nil { // pulls report the error
		st.Proxy = proxy.String()
	}
	if s.config.CRISocket != "" {
		st.CRISocket = s.config.CRISocket
	}
	return st
}

// expiry returns the expiry times of this node's certificates.
func (s *system) expiry() control.Expiry {
	switch {
	case s.node.member.get() != nil:
		return control.Expiry{Authority: s.node.member.get().CA().NotAfter, Certificate: s.node.member.get().Expires()}
	case s.controlPlane.api.get() != nil:
		return control.Expiry{Authority: s.controlPlane.credentials.get().ClusterCA().Certificate().NotAfter, Certificate: s.controlPlane.credentials.get().Expires()}
	}
	return control.Expiry{}
}
