package app

import (
	"cmp"
	"context"
	"os"

	"k8s.io/apiserver/pkg/server/flagz"

	"github.com/proa-project/proa/internal/cluster/state/control"
	"github.com/proa-project/proa/internal/cluster/state/datadir"
	"github.com/proa-project/proa/internal/config/version"
	"github.com/proa-project/proa/internal/controlplane/membership"
	"github.com/proa-project/proa/internal/controlplane/membership/join"
	"github.com/proa-project/proa/internal/runtime/cri"
	"github.com/proa-project/proa/internal/sys/advice"
	"github.com/proa-project/proa/internal/sys/redact"
	"github.com/proa-project/proa/internal/sys/wallclock"
)

func (s *system) status() control.Status {
	st, reader := s.statusWithoutProblem(), datadir.Reader(s.layout.Data)
	if st.Ready {
		var err error
		// Check for agent problems first, because they can be the root cause of the other problems. For example, a
		// stale pod CIDR makes the API server reject the node's updates.
		if s.role == RoleAgent {
			err = s.agentProblem(context.Background())
			st.Revoked = join.IsCutOff(err)
			st.APIServer = s.node.member.get().Server() // the check may have failed over
		}
		notReady := cmp.Or(err, s.whyNotReady())
		st.NotReady = notReady != nil
		if s.role.hasNode() && s.node.kubelet.get().Shutdown.Active() {
			st.ShutDown = true
			err = advice.Errorf("it is shut down, and admits no pods until you run %s", advice.Run("restart"))
		}
		if err == nil {
			err = s.problem(context.Background())
		}
		if err == nil {
			err = s.runtime.Problem(context.Background())
		}
		if err == nil && s.role.hasNode() {
			err = s.podRange().Limit(s.node.nodes)
		}
		if err == nil && s.role.hasNode() {
			err = s.nodeIPProblem()
		}
		if err == nil && s.role.runsContainers() {
			err = s.network.get().Problem()
		}
		if err == nil && s.builtInRuntime() {
			err = cri.SELinuxProblem()
		}
		if err == nil && s.role.hasNode() {
			err = s.node.kubelet.get().Eviction.Problem(context.Background())
		}
		if err = cmp.Or(err, notReady); err != nil {
			st.Problem = reader.Render(err)
		}
		st.KubeletPathsProblem = s.kubeletPathsProblem()
		if s.role.hasNode() {
			st.EncryptionWarning = s.network.get().EncryptionWarning()
			s.addRuntimeProblems(&st)
		}
		s.addExposure(&st)
		st.Metrics = s.metricsStatus
		st.Backup, st.BackupHealth = s.backupStatus(context.Background())
		st.Configuration = s.configuration()
	}
	s.addServerHealth(&st, reader)
	st.CheckExpiry(wallclock.System.Now(), reader)
	return withoutSecrets(s.safeMode.State().AddTo(st, s.layout))
}

// whyNotReady returns an error if the node reports that it is not Ready, or the API server rejects its reports.
func (s *system) whyNotReady() error {
	if !s.role.hasNode() {
		return nil
	}
	registrar := s.node.kubelet.get().Registrar
	return cmp.Or(registrar.Rejected(), registrar.Problem())
}

// withoutSecrets masks a status, except for the fields by which commands find the cluster.
func withoutSecrets(st control.Status) control.Status {
	masked := redact.Copy(st)
	masked.Node = st.Node
	masked.APIServer = st.APIServer
	masked.Kubeconfig = st.Kubeconfig
	masked.DataDir = st.DataDir
	masked.CRISocket = st.CRISocket
	return masked
}

// statusWithoutProblem returns the status with the Problem field unset. It may be called during startup, and then
// reports only the components that exist so far.
func (s *system) statusWithoutProblem() control.Status {
	ready, stage := s.progress.Get()
	st := control.Status{
		Running:   true,
		Ready:     ready,
		Stage:     stage,
		PID:       os.Getpid(),
		KeeperPID: s.runtime.KeeperPID(),
		Node:      s.cluster.Node,
		APIOnly:   s.role == RoleAPIOnly,
		DataDir:   s.layout.Data,
		CRISocket: s.layout.CRI(),
		Version:   version.Proa,
		Expiry:    s.expiry(),
		Drills:    s.drills.describe(),
	}
	s.addLocalhostStatus(&st)
	st.FloatingIP = s.floatingStatus()
	if k := s.node.kubelet.get(); k != nil {
		st.Stalls = k.Agent.Stalls()
	}
	st.Registry, st.RegistryProblem = s.registry.get().State()
	if s.node.member.get() != nil {
		st.APIServer, st.JoinURL = s.node.member.get().Server(), s.cluster.URL()
	}
	if s.controlPlane.api.get() != nil {
		st.Servers = membership.ServerNames(s.controlPlane.etcd.get(), s.controlPlane.servers.get())
		if st.Quorum = 1; s.cluster.Etcd == nil {
			st.Quorum = len(st.Servers)/2 + 1
		}
		st.APIServer, st.Kubeconfig = s.cluster.URL(), s.layout.Kubeconfig()
	}
	// Ignore an invalid proxy configuration here, because image pulls report it.
	if proxy, err := s.proxy.Configured(); err == nil {
		st.Proxy = proxy.String()
	}
	st.CRISocket = cmp.Or(s.node.criSocket, st.CRISocket)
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

func (s *system) addLocalhostStatus(st *control.Status) {
	st.Published = s.published()
	if forwarder := s.localhost.get(); forwarder != nil {
		st.NotOnLocalhost = forwarder.Failures()
		for _, f := range forwarder.Forwards() {
			st.Localhost = append(st.Localhost, control.Forward{Service: f.Service, Protocol: string(f.Protocol), Port: f.Number, LocalPort: f.Local})
		}
	}
}

// flagz returns the content of /flagz.
func (s *system) flagz() flagz.Reader {
	shown := s.config.Flagz()
	shown["data-dir"] = s.layout.Data
	return shown
}
