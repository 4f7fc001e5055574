package kubelet

import (
	"context"
	"path/filepath"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/proa-project/proa/internal/kube/fidelity"
	"github.com/proa-project/proa/internal/kube/informer"
	provisioner "github.com/proa-project/proa/internal/kube/localpath"
	"github.com/proa-project/proa/internal/node"
	"github.com/proa-project/proa/internal/node/admission"
	"github.com/proa-project/proa/internal/node/cgroup"
	"github.com/proa-project/proa/internal/node/csi"
	"github.com/proa-project/proa/internal/node/expansion"
	"github.com/proa-project/proa/internal/node/machine"
	"github.com/proa-project/proa/internal/node/podlife"
	"github.com/proa-project/proa/internal/node/probe"
	"github.com/proa-project/proa/internal/node/shutdown"
	"github.com/proa-project/proa/internal/node/static"
	"github.com/proa-project/proa/internal/node/volume"
)

// makeStorage creates the provisioner of the built-in storage class.
func (k *Kubelet) makeStorage() (err error) {
	k.storage, err = volume.NewProvisioner(volume.ProvisionerConfig{
		Node: k.cfg.Cluster.Node, Root: k.cfg.Layout.Storage(), Client: k.cfg.Kube.Client, Informers: k.cfg.Kube.Informers,
		Recorder: k.cfg.Kube.Recorder(provisioner.Provisioner, k.cfg.Cluster.Node), InUse: k.Volumes.InUse, Log: k.cfg.Log,
		Elsewhere: k.cfg.VolumesDir, Rancher: k.cfg.RancherLocalPath, HasData: k.Volumes.HasData,
	})
	return err
}

// CheckStorage returns an error unless the provisioner of the built-in storage class is running.
func (k *Kubelet) CheckStorage(context.Context) error { return k.storage.Problem() }

// privateRoot returns the node's root filesystem, or "" if it is the host's.
func (k *Kubelet) privateRoot() string {
	if !k.cfg.Settings.PrivateHostPaths {
		return ""
	}
	return machine.Root(k.cfg.Layout)
}

func (k *Kubelet) makeVolumes() (err error) {
	k.csi, err = csi.New(csi.Config{
		Node: k.cfg.Cluster.Node, Plugins: k.cfg.Layout.Plugins(), Pods: k.cfg.Layout.Pods(), Kubelet: k.cfg.Paths.Kubelet,
		Root: k.privateRoot(), Client: k.cfg.Kube.Client, Events: k.recorder, Log: k.cfg.Log,
		FailPod: func(pod types.UID, reason, message string) { k.Agent.EvictOverLimit(pod, reason, message, 0) },
	})
	if err != nil {
		return err
	}
	k.Volumes, err = volume.New(volume.Config{
		Root: k.cfg.Layout.Pods(), Storage: k.cfg.Layout.Storage(), Client: k.cfg.Kube.Client, Allocatable: k.Registrar.Allocatable,
		CheckData: func(namespace, claim string) { k.storage.CheckData(namespace, claim) },
		Mounts:    k.cfg.Settings.Mounts, PrivateRoot: k.privateRoot(), ReadsHost: machine.ReadsHost(k.cfg.Layout),
		RecursiveReadOnly: k.Registrar.RecursiveReadOnly, CSI: k.csi, Events: k.recorder, Node: k.Registrar.Node, Log: k.cfg.Log,
		Claims: &expansion.Claims{Node: k.cfg.Cluster.Node, Client: k.cfg.Kube.Client, Events: k.recorder}, ClaimWatcher: k.cfg.Kube.Services,
		Differences: k.cfg.Kube.Recorder(fidelity.Component, k.cfg.Cluster.Node),
	})
	return err
}

func (k *Kubelet) makeAgent() (err error) {
	if k.cgroups, err = cgroup.OpenNode("/sys/fs/cgroup", k.cfg.Layout.Cgroup(), k.cfg.StandardCgroup); err != nil {
		return err
	}
	k.probes, err = probe.New(probe.Config{
		Executor: k.cfg.Runtime.Containers, Options: probe.Options{Eager: true}, Attempted: k.metrics.ProbeAttempted, Log: k.cfg.Log,
		Throttling: probe.Throttling{Periods: k.cgroups.ThrottledPeriods, Record: k.cfg.Observe},
	})
	if err != nil {
		return err
	}
	k.cgroups.LimitPIDs(k.cfg.Settings.PodPIDs)
	if k.cfg.Settings.Limits.NoCPUQuota {
		k.cgroups.IgnoreCPULimits()
	}
	k.admitter = &admission.Admitter{ShuttingDown: k.Shutdown.Active, Sysctls: k.cfg.Settings.Sysctls, Devices: k.devices}
	nodes := informer.Nodes(k.cfg.Kube.Informers).Informer()
	k.Agent, err = node.New(node.Config{
		NodeName:       k.cfg.Cluster.Node,
		Observe:        k.cfg.Observe,
		Client:         k.cfg.Kube.Client,
		Informers:      k.cfg.Kube.Informers,
		Runtime:        k.cfg.Runtime.Containers,
		Images:         reclaimingImages{k.cfg.Runtime.Images, k},
		Volumes:        k.Volumes,
		Probes:         prober{Runner: k.probes, Metrics: k.metrics},
		Cgroups:        k.cgroups,
		StaticPods:     static.NewSource(k.staticPodConfig()),
		MirrorPods:     &static.MirrorPods{Client: k.cfg.Kube.Client, Node: k.Registrar.Node},
		Node:           k.Registrar.Node,
		LocalNode:      k.Registrar.LocalNode,
		HostIPs:        func() []string { return *k.hostIPs.Load() },
		UsableIPs:      func() []string { return toStrings(k.cfg.UsableIPs()) },
		HasPeers:       func() bool { return len(nodes.GetStore().ListKeys()) != 1 },
		DataDir:        k.cfg.Layout.Data,
		SeccompDir:     k.cfg.SeccompDir,
		Mounts:         k.cfg.Settings.Mounts,
		ResolvConf:     k.cfg.Settings.ResolvConf,
		PrivateRoot:    k.privateRoot(),
		ExtraHosts:     k.cfg.ExtraHosts,
		ClusterDomain:  k.cfg.Settings.ClusterDomain,
		ClusterDNS:     k.clusterDNS(),
		Policy:         k.cfg.Settings.Policy,
		Limits:         k.cfg.Settings.Limits,
		DefaultSysctls: k.cfg.Settings.DefaultSysctls,
		IDsPerPod:      k.cfg.Settings.IDsPerPod,
		ExtraAdmission: k.admitter.Admit,
		DevicePlugins:  k.devices,
		Claims:         k.claims,
		Metrics:        k.metrics,
		Clock:          k.cfg.Kube.Clock,
		Log:            k.cfg.Log,

		CredentialProviders: k.cfg.CredentialProviders,
		ImagePolicy:         k.cfg.Settings.ImagePolicy,
	})
	return err
}

// clusterDNS returns the DNS servers for pods: those in the settings, or the cluster's.
func (k *Kubelet) clusterDNS() []string {
	if len(k.cfg.Settings.ClusterDNS) > 0 {
		return k.cfg.Settings.ClusterDNS
	}
	return toStrings(k.cfg.Cluster.DNSAddrs()[:1]) // one server suffices on dual-stack, since it answers both A and AAAA queries
}

// staticPodConfig returns the configuration of the static pod sources.
func (k *Kubelet) staticPodConfig() static.Config {
	c := k.cfg.Settings.Static
	c.NodeName, c.Rules, c.Log = k.cfg.Cluster.Node, k.cfg.StaticPodRules, k.cfg.Log
	c.BuiltIn = k.cfg.BuiltInStaticPods
	c.Cache = filepath.Join(k.cfg.Layout.Node(), "manifests.json")
	c.Event = func(reason, message string) { k.nodeEvent(v1.EventTypeWarning, reason, message) }
	if !k.cfg.DefaultStaticPods && k.cfg.Settings.Configuration.StaticPodPath == "" {
		c.Path = ""
	}
	return c
}

// statusFlushTimeout limits the wait for the API server to receive a pod's last status.
const statusFlushTimeout = 5 * time.Second

func (k *Kubelet) makeShutdown() (err error) {
	k.Shutdown, err = shutdown.New(shutdown.Config{
		ID:    k.cfg.Layout.ID,
		Steps: k.cfg.Settings.Shutdown,
		Pods:  func() []*v1.Pod { return k.Agent.Pods() },
		Evict: func(pod *v1.Pod, grace time.Duration) {
			k.Agent.Evict(pod.UID, podlife.ShutdownReason, podlife.ShutdownMessage, grace)
		},
		Withdraw: k.cfg.Withdraw, CancelWithdrawal: k.cfg.CancelWithdrawal,
		Releasing:  func(uid types.UID) bool { return k.Agent.Releasing(uid) },
		SetProblem: func(err error) { k.Registrar.SetProblem("shutdown", err) },
		AwaitStatus: func(ctx context.Context, uid types.UID) {
			ctx, cancel := context.WithTimeout(ctx, statusFlushTimeout)
			defer cancel()
			if err := k.Agent.FlushStatus(ctx, uid); err != nil {
				k.cfg.Log.Warn("Timed out sending a pod's final status", "podUID", uid, "err", err)
			}
		},
		Clock: k.cfg.Kube.Clock, Log: k.cfg.Log,
	})
	return err
}
