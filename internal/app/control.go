package app

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	v1 "k8s.io/api/core/v1"

	"github.com/proa-project/proa/internal/cluster/control"
	"github.com/proa-project/proa/internal/controlplane/membership/enroll"
	"github.com/proa-project/proa/internal/controlplane/membership/etcdmember"
	"github.com/proa-project/proa/internal/node"
	"github.com/proa-project/proa/internal/runtime/images"
	"github.com/proa-project/proa/internal/runtime/registry"
)

var errStarting = errors.New("the cluster is still starting: try again when `proa status` reports ready")

// controlRoutes returns the routes of the control socket.
func (s *system) controlRoutes() *http.ServeMux {
	mux := http.NewServeMux()
	control.HandleWhy(mux, s.why)
	control.HandleListeners(mux, s.listeners)
	control.HandlePod(mux, s.pod)
	control.HandleRejections(mux, s.controlPlane.pending.Rejections)
	control.HandlePodNetwork(mux, s.checkPodNetwork)
	control.HandleRangeCheck(mux, s.checkRange)
	control.HandleProfiles(mux)
	control.HandleShutdown(mux, s.shutdownNode)
	control.HandleLocalNodes(mux, s.localNodes)
	control.HandleResume(mux, s.safeMode.Resume)
	control.HandleBackup(mux, s.backup)
	control.HandleAccess(mux, s.syncCredentials, s.rotateKeys)
	control.HandleServers(mux, s.serverSettings, func(ctx context.Context) error { return etcdmember.Leave(ctx, s.controlPlane.etcd.get(), s.cluster) })
	return mux
}

// checkPodNetwork tests the connections that pods need, without NetworkPolicies.
func (s *system) checkPodNetwork(ctx context.Context) error {
	if s.node.agent.get() == nil || !s.builtInRuntime() {
		return nil // the network is not up yet, or belongs to an external runtime
	}
	network := s.runtimeNetwork()
	network.Policies = nil
	return s.network.checker.Run(ctx, network, s.cluster, s.network.filter.get())
}

// serverSettings returns the keys and settings for a joining server.
func (s *system) serverSettings(context.Context) ([]byte, error) {
	switch ready, _ := s.progress.get(); {
	case s.cluster.Server != "":
		return nil, fmt.Errorf("this host is a node of the cluster at %s: run `proa token create --server` on a server", s.cluster.Server)
	case !ready:
		return nil, errStarting
	}
	return enroll.ServerSettings(s.config, s.cluster, s.openToPeers)
}

// addRemoteCommands adds the routes to the node's HTTPS server that commands on other hosts use.
func (s *system) addRemoteCommands(mux *http.ServeMux) {
	control.HandleStatus(mux, s.statusWithSafeMode)
	control.HandleRangeCheck(mux, s.checkRange)
	control.HandleVolumes(mux, s.backupVolumes)
	control.HandleWhy(mux, s.why)
	control.HandleListeners(mux, s.listeners)
	control.HandleRejections(mux, s.controlPlane.pending.Rejections)
	if hosted := s.containers.registry.get(); hosted != nil {
		mux.Handle(registry.NodePath+"/", http.StripPrefix(registry.NodePath, hosted.ReadOnly()))
	}
	if s.builtInRuntime() {
		mux.Handle(control.ImageStorePath+"/", http.StripPrefix(control.ImageStorePath, images.NewHandler(s.containers.images.get())))
	}
}

// why explains the state of pods. It returns nothing until there is a node agent.
func (s *system) why(namespace, name string) []node.Explanation {
	agent := s.node.agent.get()
	if agent == nil {
		return nil
	}
	found := agent.Why(namespace, name)
	if store := s.containers.images.get(); store != nil {
		for i := range found {
			addPullProgress(&found[i], store.PullProgress)
		}
	}
	return found
}

// listeners returns a pod's listening sockets, which only the built-in runtime reports.
func (s *system) listeners(_ context.Context, namespace, name string) control.Listeners {
	if service := s.containers.service.get(); service != nil {
		return service.Listeners(namespace, name)
	}
	return nil
}

// pod returns a pod of this node; nil if it has none of that name.
func (s *system) pod(ctx context.Context, namespace, name string) *v1.Pod {
	agent := s.node.agent.get()
	if agent == nil {
		return nil
	}
	pod, _ := agent.Pod(ctx, namespace, name)
	return pod
}
