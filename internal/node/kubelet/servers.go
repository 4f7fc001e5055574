package kubelet

import (
	"net/http"
	"path/filepath"

	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/proa-project/proa/internal/kube/fidelity"
	nodecri "github.com/proa-project/proa/internal/node/cri"
	"github.com/proa-project/proa/internal/node/grpcapi"
	"github.com/proa-project/proa/internal/node/httpapi"
	"github.com/proa-project/proa/internal/node/metrics"
	"github.com/proa-project/proa/internal/node/stats"
)

func (k *Kubelet) makeStats() (err error) {
	k.stats, err = stats.New(stats.Config{
		NodeName: k.cfg.Cluster.Node, Runtime: k.cfg.Runtime.Containers, Images: k.cfg.Runtime.Images, Pods: k.Agent.Pods,
		VolumePath: k.Volumes.Path, VolumePlugin: k.Volumes.Plugin, AgentMetrics: k.metrics.Agent,
		Directories: k.storage.Directories, OpenPath: k.Volumes.OpenPath,
		DataDir: k.cfg.Layout.Data, ImagesDir: k.cfg.Runtime.ImagesDir, PodsDir: k.cfg.Layout.Pods(), LogsDir: k.cfg.Layout.PodLogs(),
		ReadCgroup: k.cfg.ReadCgroup, CgroupMetrics: k.cfg.Runtime.CgroupMetrics, Machine: k.Registrar.LocalNode, Log: k.cfg.Log,
		Cgroups: stats.Cgroups{
			Pods: k.cgroups.Base(), Runtime: k.cfg.Layout.Cgroup() + "/keeper", Misc: k.cfg.Settings.Configuration.SystemCgroups,
		},
	})
	return err
}

func (k *Kubelet) makeHTTPServer() (err error) {
	logs := ""
	if k.cfg.Settings.LogFiles {
		logs = k.cfg.Layout.Logs()
	}

	authorize := httpapi.SubjectAccessReviews(k.cfg.Kube.Client)
	if k.cfg.Settings.AlwaysAllow {
		k.cfg.Log.Warn("The authorization mode is AlwaysAllow: any user or service account can run commands in this node's pods")
		authorize = httpapi.AlwaysAllow
	}

	measured, _ := nodecri.Measure(k.cfg.Runtime.Containers, nil, k.metrics.RuntimeCalled)
	k.API, err = httpapi.New(httpapi.Config{
		NodeName:     k.cfg.Cluster.Node,
		ServingCert:  k.cfg.Certificates.ServingCert,
		ClientCA:     k.cfg.Certificates.Pool,
		Authenticate: httpapi.TokenReviews(k.cfg.Kube.Client),
		Authorize:    authorize,
		Pods:         k.Agent,
		Differences:  k.cfg.Kube.Recorder(fidelity.Component, k.cfg.Cluster.Node),
		Runtime:      measured,
		Checkpoints:  k.checkpointsDir(),
		Streams:      k.cfg.Runtime.Streams,
		Stats:        k.stats.Summary,
		Metrics:      k.metricsPages(),
		Configz:      k.cfg.Settings.Configuration,
		Flags:        k.cfg.Flags,
		AddRoutes:    k.cfg.AddRoutes,
		WithPermit:   k.cfg.WithPermit,
		PodLogs:      k.cfg.Layout.PodLogs(),
		NodeLogs:     logs,
		LogQueries:   k.cfg.Settings.LogQueries,
		Log:          k.cfg.Log,
	})
	return err
}

// checkpointsDir returns the kubelet's path only for the node that has the host's. Another node's /var/lib/kubelet is
// hidden from the host, and may be in memory.
func (k *Kubelet) checkpointsDir() string {
	isHostsFirst := k.cfg.StandardCgroup && !k.cfg.Settings.PrivateHostPaths
	if isHostsFirst {
		return filepath.Join(k.cfg.Paths.Kubelet, "checkpoints")
	}
	return filepath.Join(k.cfg.Layout.Node(), "checkpoints")
}

// metricsPages returns the handlers for the paths below /metrics.
func (k *Kubelet) metricsPages() map[string]http.Handler {
	return map[string]http.Handler{
		"": k.stats.Agent(), "/resource": k.stats.Resource(), "/cadvisor": k.stats.CAdvisor(),
		"/probes": promhttp.HandlerFor(k.metrics.Probes, promhttp.HandlerOpts{}), "/slis": metrics.Health(),
	}
}

// makeLocalAPIs creates the servers of the pod resources API and the pods API, which listen on Unix sockets.
func (k *Kubelet) makeLocalAPIs() (err error) {
	k.resources, err = grpcapi.NewResourcesServer(grpcapi.ResourcesConfig{
		Socket: filepath.Join(k.cfg.Paths.PodResources, "kubelet.sock"),
		Pods:   k.Agent.Pods, Devices: k.devices, Claims: k.claims, Log: k.cfg.Log,
	})
	if err != nil {
		return err
	}
	if err := k.metrics.Agent.Register(k.resources.Collector()); err != nil {
		return err
	}
	k.podsAPI, err = grpcapi.NewPodsServer(grpcapi.PodsConfig{
		Socket: filepath.Join(k.cfg.Paths.PodsAPI, "pods-api.sock"),
		Pods:   k.Agent, Metrics: k.metrics, Log: k.cfg.Log,
	})
	return err
}
