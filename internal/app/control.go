package app

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	v1 "k8s.io/api/core/v1"

	"github.com/proa-project/proa/internal/cluster/server/safemode"
	"github.com/proa-project/proa/internal/cluster/state/control"
	"github.com/proa-project/proa/internal/cluster/state/host"
	"github.com/proa-project/proa/internal/config/settings"
	"github.com/proa-project/proa/internal/controlplane/membership"
	"github.com/proa-project/proa/internal/controlplane/membership/join"
	"github.com/proa-project/proa/internal/kube/restoring"
	"github.com/proa-project/proa/internal/kube/volumeusage"
	"github.com/proa-project/proa/internal/node"
	"github.com/proa-project/proa/internal/node/machine"
	"github.com/proa-project/proa/internal/runtime/images"
	"github.com/proa-project/proa/internal/runtime/registry"
	"github.com/proa-project/proa/internal/sys/trust"
	"github.com/proa-project/proa/internal/userdata"
	"github.com/proa-project/proa/internal/userdata/archive"
	"github.com/proa-project/proa/internal/userdata/archiver"
	"github.com/proa-project/proa/internal/userdata/collector"
)

var errStarting = errors.New("the cluster is still starting: try again when `proa status` reports ready")

// controlRoutes returns the routes of the control socket.
func (s *system) controlRoutes() *http.ServeMux {
	mux := http.NewServeMux()
	control.HandleWhy(mux, s.why)
	control.HandleListeners(mux, s.listeners)
	control.HandleStorage(mux, s.storage)
	control.HandleVolumeUsage(mux, s.volumeUsage)
	control.HandleLostFiles(mux, s.runtime.LostFiles)
	control.HandlePod(mux, s.pod)
	control.HandleRejections(mux, s.controlPlane.scheduler.Rejections)
	control.HandleFit(mux, s.fit)
	control.HandlePodNetwork(mux, s.checkPodNetwork)
	control.HandleRangeCheck(mux, s.checkRange)
	control.HandleProfiles(mux)
	control.HandleShutdown(mux, s.shutdownNode)
	control.HandleLocalNodes(mux, s.localNodes)
	control.HandleResume(mux, s.safeMode.Resume)
	control.HandleBackup(mux, s.backups())
	control.HandleBackupKeys(mux, s.backupKeys)
	control.HandleTransfers(mux, &s.transfers)
	control.HandleObjects(mux, s.objectStorage)
	control.HandleAccess(mux, s.syncCredentials, s.rotateKeys)
	control.HandleServers(mux, s.serverSettings, func(ctx context.Context) error {
		return membership.LeaveStore(ctx, s.controlPlane.etcd.get(), s.cluster)
	})
	return mux
}

// objectStorage returns the API server's storage. Only the control socket may serve it, because it bypasses authorization.
func (s *system) objectStorage() (restoring.Storage, error) {
	api := s.controlPlane.api.get()
	if api == nil {
		return nil, errors.New("no API server runs on this host")
	}
	return api.Storage(), s.checkReady()
}

// checkPodNetwork tests pod connectivity. NetworkPolicies are not applied to the test traffic.
func (s *system) checkPodNetwork(ctx context.Context) error {
	if s.node.kubelet.get() == nil || !s.builtInRuntime() {
		return nil // the network is not up yet, or belongs to an external runtime
	}
	network := s.runtimeNetwork()
	network.Policies, network.Chain = nil, nil // chained plugins would look for the test pods in the API
	return s.netcheck.Run(ctx, network, s.cluster, s.network.get().Filter)
}

// serverSettings returns the keys and settings for a joining server.
func (s *system) serverSettings(context.Context) ([]byte, error) {
	switch ready, _ := s.progress.Get(); {
	case s.cluster.Server != "":
		return nil, fmt.Errorf("this host is a node of the cluster at %s: run `proa token create --server` on a server", s.cluster.Server)
	case !ready:
		return nil, errStarting
	}
	return membership.ServerSettings(s.layout, s.cluster, s.config.EncryptionFile, s.config.S3File(), s.openToPeers)
}

// addRemoteCommands adds routes to the node's HTTPS server for commands that run on other hosts.
func (s *system) addRemoteCommands(mux *http.ServeMux) {
	control.HandleStatus(mux, s.status)
	control.HandleRangeCheck(mux, s.checkRange)
	control.HandleVolumes(mux, s.backups().WriteVolumes)
	control.HandleTransfers(mux, &s.transfers)
	control.HandleWhy(mux, s.why)
	control.HandleListeners(mux, s.listeners)
	control.HandleStorage(mux, s.storage)
	control.HandleVolumeUsage(mux, s.volumeUsage)
	control.HandleLostFiles(mux, s.runtime.LostFiles)
	control.HandleRejections(mux, s.controlPlane.scheduler.Rejections)
	control.HandleFit(mux, s.fit)
	s.observers.records.Handle(mux, s.pollObservers)
	s.drills.addNodeRoutes(mux)
	if hosted := s.registry.get(); hosted != nil {
		mux.Handle(registry.NodePath+"/", http.StripPrefix(registry.NodePath, hosted.ReadOnly()))
	}
	if s.builtInRuntime() {
		mux.Handle(control.ImageStorePath+"/", http.StripPrefix(control.ImageStorePath, images.NewHandler(s.runtime.Images)))
	}
}

// why returns the node agent's explanations for pods with the given name, for `proa why`. It returns nil until the
// kubelet exists.
func (s *system) why(namespace, name string) []node.Explanation {
	if k := s.node.kubelet.get(); k != nil {
		return k.Why(namespace, name)
	}
	return nil
}

// listeners returns a pod's listening sockets, which only the built-in runtime reports.
func (s *system) listeners(_ context.Context, namespace, name string) control.Listeners {
	if service := s.runtime.Service(); service != nil {
		return service.Listeners(namespace, name)
	}
	return nil
}

// storage returns where a pod writes, or nothing if it is not on this node.
func (s *system) storage(ctx context.Context, namespace, name string) (found control.Storage) {
	if pod := s.pod(ctx, namespace, name); pod != nil {
		found.Layers, found.EmptyClaims = s.node.kubelet.get().Storage(ctx, pod)
	}
	return found
}

// volumeUsage measures the node's volumes, and what restores have set aside.
func (s *system) volumeUsage(ctx context.Context) ([]volumeusage.Directory, error) {
	k := s.node.kubelet.get()
	if k == nil {
		return nil, errors.New("the node is still starting")
	}
	var setAside []string
	for _, item := range userdata.ListSetAside(s.layout) {
		setAside = append(setAside, item.Path)
	}
	return k.VolumeUsage(ctx, setAside)
}

// pod returns the named pod, or nil if it is not on this node.
func (s *system) pod(ctx context.Context, namespace, name string) *v1.Pod {
	k := s.node.kubelet.get()
	if k == nil {
		return nil
	}
	pod, _ := k.Agent.Pod(ctx, namespace, name)
	return pod
}

// shutdownNode terminates the node's pods at a user's request.
func (s *system) shutdownNode(ctx context.Context, asked control.Shutdown) error {
	k := s.node.kubelet.get()
	if k == nil {
		return errors.New("the node is still starting")
	}
	if s.safeMode.State().Pauses(safemode.NodeAgent) {
		return errors.New("safe mode has paused the node agent: see `proa status`")
	}
	return k.Shutdown.Request(ctx, asked.Grace, asked.CriticalGrace)
}

// describeTemplate omits what it cannot read, which must not prevent a backup. A copy then treats it as an older backup.
func (s *system) describeTemplate() archive.Template {
	const maxNodeConfig = 1 << 20 // a backup's metadata is limited

	paths, _ := host.PathsOf(s.layout)
	described := archive.Template{Paths: string(paths), ReadsHost: machine.ReadsHost(s.layout)}
	if file := s.config.Node.File; file != "" {
		if data, err := trust.ReadFile(file); err == nil && len(data) <= maxNodeConfig {
			described.NodeConfig = data
		}
	}
	return described
}

func (s *system) backups() archiver.Live {
	return archiver.Live{
		Layout: s.layout, Cluster: &s.cluster, Ready: s.checkReady, Template: s.describeTemplate,
		S3File: s.config.Backup.S3Config, Offsite: func() settings.Backup { return s.config.Backup },
		Encryption: func(ctx context.Context) ([]byte, error) { return s.controlPlane.api.get().CheckedEncryption(ctx) },
		Servers:    func() []string { return join.Servers(s.layout.Node()) },
		Database:   func() (archiver.Database, error) { return s.controlPlane.etcd.get().Snapshot() },
		Recipients: s.snapshotRecipients,
		HostPaths: func(ctx context.Context) []archive.Record {
			if k := s.node.kubelet.get(); k != nil {
				return collector.HostPathsOnAgent(k.Backups.KnownPods(ctx))
			}
			return nil
		},
		Pods: func() archiver.Pods {
			if k := s.node.kubelet.get(); k != nil {
				return k.Backups
			}
			return nil
		},
	}
}

func (s *system) checkReady() error {
	if ready, _ := s.progress.Get(); !ready {
		return errStarting
	}
	return nil
}
