package app

import (
	"context"
	"net/http"
	"os"

	v1 "k8s.io/api/core/v1"

	"github.com/proa-project/proa/internal/cluster/control"
	"github.com/proa-project/proa/internal/config/version"
	"github.com/proa-project/proa/internal/node"
	"github.com/proa-project/proa/internal/runtime/images"
)

func (s *server) setStage(stage string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stage = stage
}

func (s *server) status() control.Status {
	st := s.statusWithoutProblem()
	if st.Ready {
		// Others need not wait for the lock while this asks network plugins.
		err := s.problem(context.Background())
		if err == nil {
			err = s.podLimit()
		}
		if err == nil && s.member != nil {
			err = s.member.Reachable(context.Background())
		}
		if err != nil {
			st.Problem = err.Error()
		}
	}
	return st
}

func (s *server) statusWithoutProblem() control.Status {
	s.mu.Lock()
	defer s.mu.Unlock()
	st := control.Status{
		Running:   true,
		Ready:     s.ready,
		Stage:     s.stage,
		PID:       os.Getpid(),
		KeeperPID: s.keeperPID,
		Node:      s.cluster.Node,
		DataDir:   s.layout.Data,
		CRISocket: s.layout.CRI(),
		Version:   version.Proa,
		Expiry:    s.expiry(),
	}
	if s.member != nil {
		st.APIServer = s.cluster.url()
	}
	if s.api != nil {
		st.Servers = s.serverNames()
		if st.Quorum = 1; s.cluster.Etcd == nil {
			st.Quorum = len(st.Servers)/2 + 1
		}
		st.APIServer, st.Kubeconfig = s.cluster.url(), s.layout.Kubeconfig()
	}
	if s.config.CRISocket != "" {
		st.CRISocket = s.config.CRISocket
	}
	return st
}

// why explains the state of pods. It returns nothing until there is a node agent.
func (s *server) why(namespace, name string) []node.Explanation {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.agent == nil {
		return nil
	}
	return s.agent.Why(namespace, name)
}

// pod returns a pod of this node; nil if it has none of that name.
func (s *server) pod(ctx context.Context, namespace, name string) *v1.Pod {
	s.mu.Lock()
	agent := s.agent
	s.mu.Unlock()
	if agent == nil {
		return nil
	}
	pod, _ := agent.Pod(ctx, namespace, name)
	return pod
}

// addRemoteCommands adds the routes to the node's HTTPS server that commands on other machines use.
func (s *server) addRemoteCommands(mux *http.ServeMux) {
	control.HandleStatus(mux, s.status)
	control.HandleWhy(mux, s.why)
	control.HandleRefusals(mux, s.refusals)
	if s.images != nil {
		mux.Handle(control.ImageStorePath+"/", http.StripPrefix(control.ImageStorePath, images.NewHandler(s.images)))
	}
}
