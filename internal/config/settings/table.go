package settings

import (
	"errors"
	"math"
	"slices"
	"time"

	"github.com/proa-project/proa/internal/config/kubeversion"
	"github.com/proa-project/proa/internal/config/nodespec"
	"github.com/proa-project/proa/internal/sys/advice"
)

// MaxNodes limits the nodes on a host, including the server's.
const MaxNodes = nodespec.Max

const (
	rangeInUse     = "%[2]s: the cluster already uses %[1]s, which cannot be changed because existing objects use these addresses"
	podsCannotMove = "running pods cannot move to another container runtime or network plugin"
)

// table declares every setting, bound to its field of s. Names and defaults are upstream's where it has the setting.
// An entry without a field is applied before the others are resolved, as the selection of the cluster is.
func table(s *Settings) []Setting {
	return slices.Concat(
		section("", servers, generalSettings(s)),
		section("", joiners, joinSettings(s)),
		section("Ephemeral cluster", servers, ephemeralSettings(s)),
		section("Template", servers, templateSettings(s)),
		section("Network", allNodes, networkSettings(s)),
		section("Node", allNodes, nodeSettings(s)),
		section("Container runtime", allNodes, runtimeSettings(s)),
		section("Control plane", servers, controlPlaneSettings(s)),
		section("Admission and scheduling", servers, podSettings(s)),
		section("Audit", servers, auditSettings(s)),
		section("Off-site backups", servers, backupSettings(s)),
	)
}

func generalSettings(s *Settings) []Setting {
	return []Setting{{
		Name: "name", Scope: HostScope, value: one(new(string), clusterName), For: fileOnly, Storage: Handled,
		Help: "name of the cluster",
	}, {
		Name: "cluster", Scope: HostScope, value: one(new(string), clusterName), For: fileOnly, Storage: Handled,
		Help: "same as name",
	}, {
		Name: "data-dir", Scope: HostScope, value: one(new(string), file), For: fileOnly, Storage: Handled,
		Help: "data directory of the cluster, instead of a name",
	}, {
		Name: "driver", Scope: HostScope, value: one(new(string), oneOf("host", "docker", "podman")), For: UpCommand, Storage: Handled,
		Change: Change{Note: "fixed at creation"},
		Help:   `"docker" or "podman" to run the cluster in a container, or "host" (default: the previous value, $PROA_DRIVER, or host on Linux)`,
	}, {
		Name: NodesKey, Scope: HostScope, value: one(&s.Nodes, nodes), Storage: Handled,
		Change: Change{Note: "nodes stay until `proa node remove`"},
		Help:   "number of nodes on this host, including the server's, or a list of their names, labels, taints, ports and mounts; missing ones are added (default: the existing ones, or 1)",
	}, {
		Name: "kubeconfig", Scope: HostScope, value: one(&s.Kubeconfig, file), For: allNodes, Storage: Handled,
		Help: "on a server, kubeconfig file to add the cluster to (default: the calling user's ~/.kube/config)",
	}, {
		Name: "service", Scope: HostScope, value: one(&s.NoService, negated), For: UpCommand | JoinCommand | RecoverCommand, Storage: Handled,
		Help: "run as a systemd service that starts at boot; --service=false runs until the next reboot (default: true if systemd is running)",
	}, {
		Name: "http-proxy", Scope: HostScope, value: one(new(string), text),
		For: servers | JoinCommand, Storage: Handled, Change: Change{Note: "kept in `proxy.yaml`"},
		Help: `URL of the proxy for HTTP and HTTPS, or "none" (default: $HTTPS_PROXY and $HTTP_PROXY, or the previous value)`,
	}, {
		Name: "no-proxy", Scope: HostScope, value: one(new(string), text),
		For: servers | JoinCommand, Storage: Handled, Change: Change{Note: "kept in `proxy.yaml`"},
		Help: "hosts, domains and CIDRs that bypass the proxy, separated by commas (default: $NO_PROXY, or the previous value)",
	}}
}

func joinSettings(s *Settings) []Setting {
	return []Setting{{
		Name: "server", Scope: HostScope, value: one(&s.Join.Server, text), Storage: Transient,
		Help: "URL of the cluster's API server (default: the previous value)",
	}, {
		Name: "token", Scope: HostScope, value: one(&s.Join.Token, text), Storage: Handled, Traits: Secret,
		Help: "join token (default: $" + TokenEnv + ")",
	}, {
		Name: "ca-hash", Scope: HostScope, value: one(&s.Join.CAHash, word), Storage: Transient,
		Help: "hash of the cluster's CA key, as sha256:HASH, used to verify the server",
	}}
}

func ephemeralSettings(s *Settings) []Setting {
	return []Setting{{
		Name: "ephemeral", Scope: HostScope, value: one(&s.Ephemeral, boolean), Storage: Handled,
		Help: "keep the cluster in memory, print its kubeconfig, and delete it when the calling process exits",
	}, {
		Name: "api-only", Scope: HostScope, value: one(&s.APIOnly, boolean), Storage: Transient,
		Help: "with --ephemeral, run only the API server and etcd; does not require root",
	}}
}

func templateSettings(s *Settings) []Setting {
	return []Setting{{
		Name: "from", Scope: HostScope, value: one(&s.Template.From, template), Storage: Handled,
		Help: "create the cluster as a copy of another, given by its name, data directory or backup file",
	}, {
		Name: "share-host-volumes", Scope: HostScope, value: one(&s.Template.ShareHostVolumes, boolean), Storage: Handled,
		Help: "with --from, let the copy write to the template's hostPath, local, NFS and CSI volumes",
	}, {
		Name: "from-timeout", Scope: HostScope, value: one(&s.Template.Timeout, duration), For: servers, Default: "2m0s", Storage: Handled,
		Help: "with --from, fail if the template's Ready pods are not Ready in the copy after this time; 0 does not wait for them",
	}, {
		Name: FromStrictKey, Scope: HostScope, value: one(&s.Template.Strict, boolean), For: servers, Storage: Handled,
		Help: "with --from, also fail for pods whose node, volume or image is not copied (default: only before a command after --)",
	}}
}

func networkSettings(s *Settings) []Setting {
	return []Setting{{
		Name: "api-port", Scope: HostScope, value: one(&s.APIPort, integer(0, math.MaxUint16)), For: servers,
		Storage: Recorded, Record: in("APIPort"),
		Change: whileStopped("--api-port cannot change while the cluster is running"),
		Help:   "API server port (default: the previous value, or 6443; a free port for a named cluster)",
	}, {
		Name: "cluster-cidr", Scope: ClusterScope, value: one(&s.ClusterCIDRs, cidrs), For: servers,
		Storage: Recorded, Record: derived("Ranges.Cluster", "Ranges.SecondCluster"),
		Change: fixed("--cluster-cidr "+rangeInUse+"; %[3]s adds a range", advice.Run("pod-cidr add")),
		Help:   "pod CIDR of a new cluster; for dual-stack, an IPv4 and an IPv6 CIDR separated by a comma (default: 10.42.0.0/16, or the next free range)",
	}, {
		Name: "service-cidr", Scope: ClusterScope, value: one(&s.ServiceCIDRs, cidrs), For: servers,
		Storage: Recorded, Record: derived("Ranges.Service", "Ranges.SecondService"),
		Change: fixed("--service-cidr " + rangeInUse),
		Help:   "Service CIDR of a new cluster, or two for dual-stack (default: 10.43.0.0/16 or the next free range, and one per IP family of the pods)",
	}, {
		Name: "service-node-port-range", Scope: ClusterScope, value: one(&s.NodePorts, portRange),
		For: servers, Default: "30000-32767", Traits: Portable | Inherited,
		Change: Change{Note: "existing Services keep their ports"},
		Help:   "ports for NodePort and LoadBalancer Services, both ends included",
	}, {
		Name: "isolated", Scope: HostScope, value: one(&s.Isolated, boolean), For: servers,
		Storage: Recorded, Record: derived("Isolated"),
		Change: Change{Note: "fixed at creation", Allow: func(_, _ string, _ bool) error { return errors.New("--isolated applies only to a new cluster") }},
		Help:   "run a new cluster in its own network namespace, so that it takes no ports of the host but the API server's and those that you map",
	}, {
		Name: "api-address", Scope: HostScope, value: one(&s.APIAddress, address), For: servers,
		Help: "with --isolated, address of the host at which the API server listens besides 127.0.0.1",
	}, {
		Name: "api-names", Scope: HostScope, value: list(&s.APINames, certificateName), For: servers,
		Help: "with --isolated, further DNS names and IP addresses for the API server's certificate",
	}, {
		Name: "publish", Scope: HostScope, value: list(&s.Node.Ports, portMapping),
		Help: "ports of the host that lead to the node, as [ADDRESS:]HOSTPORT:NODEPORT[/udp]; the default address is 127.0.0.1",
	}, {
		Name: "bind-address", Scope: HostScope, value: one(&s.BindAddress, address), Traits: Protected,
		Help: "the only address of this host at which other hosts reach the API server, etcd, the node and its node ports (default: all)",
	}, {
		Name: "metrics-addresses", Scope: HostScope, value: pairs(&s.Node.Metrics, metricsAddress),
		Help: "dedicated ports for the metrics of controller-manager, scheduler, etcd and proxy, such as etcd=0.0.0.0:2381",
	}, {
		Name: "service-proxy", Scope: HostScope, value: one(&s.Node.NoServiceProxy, negated), Traits: Portable | Inherited,
		Help: "implement Services; --service-proxy=false leaves them to a replacement for kube-proxy; set it on every host (default: true)",
	}, {
		Name: "routed-interfaces", Scope: HostScope, value: distinct(&s.RoutedInterfaces, interfaceName),
		Help: "interfaces, such as eth1 or wg*, from which other hosts with a route may reach pods, Services and private load balancers",
	}, {
		Name: "node-ip", Scope: HostScope, value: one(&s.NodeIP, address),
		Help: "IP address at which other hosts reach this one, and its InternalIP if the host has it " +
			"(default: the source address of the route to the server)",
	}, {
		Name: "localhost-ports", Scope: HostScope, value: one(&s.LocalhostPorts, boolean), Default: "true",
		Traits: Portable | Inherited | Protected,
		Help:   "on a server, listen on the ports of LoadBalancer Services at 127.0.0.1 and ::1",
	}, {
		Name: "load-balancers", Scope: HostScope, value: one(&s.Network.LoadBalancers, oneOf("private", "public")), For: servers,
		Storage: Recorded, Record: in("Network.PrivateLoadBalancers").keywords("private", "public"),
		Reset: "private", Traits: Protected, Change: Change{Note: "public takes effect once every server has it"},
		Help: `"public" to serve LoadBalancer Services at the hosts' addresses, or "private" for the cluster's own hosts only ` +
			"(default: the previous value, or private)",
	}, {
		Name: FloatingIPKey, Scope: ClusterScope, value: one(&s.FloatingIP, floatingAddress), For: servers, Traits: Protected,
		Change: Change{Note: "kubeconfigs keep the previous address"},
		Help:   "unused address in the servers' subnet at which one of them serves the API and the public load balancers",
	}, {
		Name: "internal-ip", Scope: HostScope, value: one(&s.Network.InternalIP, oneOf("auto", "pod-cidr")),
		Storage: Recorded, Record: in("Network.AutoInternalIP").keywords("auto", "pod-cidr"), Reset: "auto", Traits: Protected,
		Help: `"pod-cidr" for the first address of the node's pod CIDR, or "auto" for the host's address with several hosts, ` +
			"in a container, or with --node-ip (default: the previous value, that of the joined cluster, or auto)",
	}, {
		Name: "host-firewalls", Scope: HostScope, value: one(&s.Network.Firewalls, oneOf("adjust", "untouched")),
		Storage: Recorded, Record: in("Network.LeaveFirewalls").keywords("untouched", "adjust"), Reset: "adjust", Traits: Protected,
		Help: `"untouched" to add no rules to this host's firewalls, or "adjust" to exempt pod traffic from their default policy ` +
			"(default: the previous value, or adjust)",
	}, {
		Name: "pod-mtu", Scope: HostScope, value: one(&s.Network.PodMTU, mtu),
		Storage: Recorded, Record: in("Network.PodMTU"), Traits: Propagated, Reset: "auto",
		Help: "MTU of new pods, or \"auto\" to follow the host's default route (default: the previous value, or auto)",
	}, {
		Name: "pod-encryption", Scope: HostScope, value: one(&s.Network.Encryption, oneOf("required", "auto")),
		Storage: Recorded, Record: in("Network.RequireEncryption").keywords("required", "auto"), Traits: Protected | Propagated,
		Reset: "auto",
		Help: "\"required\" to reach other nodes only by WireGuard, or \"auto\" to allow VXLAN with nodes that lack it " +
			"(default: the previous value, or auto)",
	}, {
		Name: "cni-conf-dir", Scope: HostScope, value: one(&s.CNI.ConfDir, directory),
		Storage: Recorded, Record: derived("CNI.ConfDir").rollsBack("Runtime", "CNI"),
		Reset: "own", Traits: Protected, Change: whileStopped(podsCannotMove),
		Help: "CNI configuration directory, such as /etc/cni/net.d, or \"own\" for the built-in network (default: the previous value, or own)",
	}, {
		Name: "cni-bin-dir", Scope: HostScope, value: separated(&s.CNI.PluginDirs, directory),
		Storage: Recorded, Record: derived("CNI.PluginDirs").rollsBack("Runtime", "CNI"), Change: whileStopped(podsCannotMove),
		Help: "directories of CNI plugins (default: /opt/cni/bin,/usr/lib/cni)",
	}}
}

func nodeSettings(s *Settings) []Setting {
	return []Setting{{
		Name: "config", Scope: HostScope, value: one(&s.Node.File, file), Traits: Inherited,
		Help: "path to a KubeletConfiguration file (default: kubelet.yaml in the data directory, if present)",
	}, {
		Name: "kubelet-settings", Scope: HostScope, value: one(&s.Node.Kubelet, kubeletFields), Traits: Portable | Inherited,
		Help: "fields of a KubeletConfiguration that override the file's, such as {seccompDefault: false}",
	}, {
		Name: "mount", Scope: HostScope, value: list(&s.Node.Mounts, mount), Traits: Protected,
		Help: "files of the host that hostPath and local volumes find at another path, as HOSTPATH:NODEPATH[:ro]",
	}, {
		Name: "private-host-paths", Scope: HostScope, value: one(&s.Node.PrivateHostPaths, optional),
		Traits: Portable | Inherited | Protected,
		Change: Change{Note: "existing files are not moved"},
		Help: "give each node its own root filesystem and PID namespace for hostPath volumes, local volumes and hostPID pods " +
			"(default: every new node but a host's first)",
	}, {
		Name: "system-pods", Scope: HostScope, value: separated(&s.Node.SystemPods, oneOf("control-plane", "proxy", "network", "dns", "storage")),
		Traits: Portable | Inherited,
		Help: "built-in components that get a pod that reports their health, for scripts that wait for one: " +
			"any of control-plane,proxy,network,dns,storage; set it on every host",
	}, {
		Name: "resolve-node-names", Scope: HostScope, value: one(&s.Node.ResolveNames, boolean), For: servers, Traits: Portable,
		Help: "let pods resolve the names of this host's nodes; isolated clusters with this setting also resolve each other's, " +
			"and serve the API at port 6443 there",
	}, {
		Name: "rancher-local-path", Scope: HostScope, value: one(&s.Node.RancherLocalPath, boolean), Traits: Portable | Inherited,
		Change: Change{Note: "after turning it off, delete a built-in class that was created with it, and restart"},
		Help: "serve StorageClasses with the provisioner rancher.io/local-path, unless the cluster runs that, " +
			"and give it to a new built-in class; set it on every host",
	}, {
		Name: VolumesDirKey, Scope: HostScope, value: one(&s.Node.VolumesDir, file), Traits: Protected,
		Change: Change{Note: "existing volumes stay where they are"},
		Help:   "existing directory for the data of new local-path volumes (default: storage in the data directory)",
	}, {
		Name: "volume-pause-limit", Scope: HostScope, value: one(&s.Node.VolumePauseLimit, duration),
		Default: "10s", Traits: Portable | Inherited,
		Help: "how long a backup may freeze a pod to copy its volumes consistently; 0 never freezes one",
	}, {
		Name: "node-name", Scope: HostScope, value: one(&s.Node.Name, text),
		Storage: Recorded, Record: derived("Node"),
		Change: fixed("cannot rename node %s to %s: pods are bound to the node by name"),
		Help:   "name of a new node (default: the hostname)",
	}, {
		Name: "node-labels", Scope: HostScope, value: pairs(&s.Node.Labels, text),
		Traits: Portable, Change: Change{Note: "an existing Node keeps labels that you remove"},
		Help: "node labels, as key=value",
	}, {
		Name: "register-with-taints", Scope: HostScope, value: list(&s.Node.Taints, text),
		Traits: Portable, Change: Change{Note: "an existing Node keeps its taints"},
		Help: "taints of a new node, as key=value:effect",
	}, {
		Name: "register-once", Scope: HostScope, value: one(&s.Node.RegisterOnce, boolean), Traits: Portable | Inherited,
		Help: "leave a deleted Node deleted until the node restarts, as the kubelet does",
	}, {
		Name: "device-ownership-from-security-context", Scope: HostScope, value: one(&s.Node.DeviceOwnership, boolean),
		Traits: Portable | Inherited,
		Help:   "make a container's runAsUser and runAsGroup the owner of its block volumes and allocated devices, as containerd's option does",
	}, {
		Name: "observe", Scope: HostScope, value: one(&s.Node.Observe, boolean), Default: "true", Traits: Portable | Inherited,
		Help: "record pods' failed lookups, connections, API requests and system calls, for proa why",
	}, {
		Name: "drills", Scope: HostScope, value: one(&s.Node.Drills, boolean),
		Help: "let administrators inject failures with proa drill; for test clusters",
	}, {
		Name: "max-pods", Scope: HostScope, value: one(&s.Node.MaxPods, count), Traits: Portable | Inherited,
		Help: "maximum number of pods on the node (default: 110)",
	}, {
		Name: "eviction-hard", Scope: HostScope, value: list(&s.Node.EvictionHard, text), Traits: Portable | Inherited,
		Help: "hard eviction thresholds, such as memory.available<100Mi,nodefs.available<10%",
	}, {
		Name: "pod-manifest-path", Scope: HostScope, value: one(&s.Node.ManifestPath, file),
		Help: "directory or file with static pod manifests (default: /etc/kubernetes/manifests)",
	}, {
		Name: "manifest-url", Scope: HostScope, value: one(&s.Node.ManifestURL, text), Traits: Secret,
		Help: "URL to fetch static pod manifests from",
	}, {
		Name: "manifest-url-header", Scope: HostScope, value: list(&s.Node.ManifestURLHeaders, text), Traits: Secret,
		Help: "HTTP header for --manifest-url, as name:value",
	}}
}

func runtimeSettings(s *Settings) []Setting {
	return []Setting{{
		Name: "images", Scope: HostScope, value: list(&s.Images, image), For: servers, Storage: Handled,
		Help: "images to pull unless the node has them, and paths of archives to import, such as nginx:1.29,./app.tar",
	}, {
		Name: "registries", Scope: HostScope, value: one(&s.Registries, registries), For: fileOnly, Storage: Handled, Traits: Secret,
		Change: Change{Note: "kept in `registries.yaml`"},
		Help:   "mirrors, TLS settings and credentials of image registries, by host",
	}, {
		Name: "container-runtime-endpoint", Scope: HostScope, value: one(&s.CRISocket, socket),
		Storage: Recorded, Record: derived("Runtime").rollsBack("Runtime", "CNI"), Reset: "own", Traits: Protected,
		Change: whileStopped(podsCannotMove),
		Help:   "CRI socket of an external runtime, such as unix:///run/containerd/containerd.sock, or \"own\" for the built-in one (default: the previous value, or own)",
	}, {
		Name: "image-credential-provider-config", Scope: HostScope, value: one(&s.Node.CredentialProviders, file),
		Help: "path to a CredentialProviderConfig file (default: credential-providers.yaml in the data directory, if present)",
	}, {
		Name: "image-credential-provider-bin-dir", Scope: HostScope, value: one(&s.Node.CredentialProviderDir, file),
		Help: "directory of credential provider plugins (default: credential-providers in the data directory)",
	}}
}

func controlPlaneSettings(s *Settings) []Setting {
	return []Setting{{
		Name: "kubernetes-version", Scope: ClusterScope, value: one(&s.Kubernetes.Version, minorVersion),
		Storage: Recorded, Record: derived("Kubernetes.Version"), Change: Change{Note: "can be raised, but not lowered"},
		Help: "Kubernetes version whose API is served, from " + kubeversion.Oldest.String() + " to " + kubeversion.Latest.String() + " (default: the cluster's, or the latest)",
	}, {
		Name: "feature-gates", Scope: ClusterScope, value: pairs(&s.Kubernetes.FeatureGates, text),
		Storage: Recorded, Record: derived("Kubernetes.FeatureGates"), Reset: kubeversion.None,
		Help: `features to turn on that are off in the Kubernetes version, such as ImageVolume=true, or "none" (default: the cluster's)`,
	}, {
		Name: "runtime-config", Scope: ClusterScope, value: pairs(&s.Kubernetes.RuntimeConfig, text),
		Storage: Recorded, Record: derived("Kubernetes.RuntimeConfig"), Reset: kubeversion.None,
		Help: `beta APIs to turn on, such as admissionregistration.k8s.io/v1beta1=true, or "none" (default: the cluster's)`,
	}, {
		Name: "addons", Scope: ClusterScope, value: distinct(&s.Addons, word), Storage: Recorded, Reset: "none",
		Help: `built-in addons: "ingress" for Traefik with the Gateway API, or "none" to remove it (default: those installed)`,
	}, {
		Name: "prune-addons", Scope: ClusterScope, value: one(&s.PruneAddons, boolean), Traits: Portable | Inherited,
		Help: "delete objects that leave an add-on's file, except claims, volumes, namespaces and CRDs",
	}, {
		Name: "registry", Scope: HostScope, value: one(&s.Registry, registry), Traits: Portable,
		Help: "serve an image registry for all nodes on localhost, at port 5000 or a following one; --registry=PORT chooses it",
	}, {
		Name: "controllers", Scope: ClusterScope, value: separated(&s.Controllers, text), Traits: Portable | Inherited,
		Help: "controllers to run, in kube-controller-manager's syntax, such as *,-job-controller; -scheduler turns the scheduler off (default: all)",
	}, {
		Name: "storage-class", Scope: ClusterScope, value: one(&s.StorageClass, objectName),
		Traits: Portable | Inherited, Change: Change{Note: "the previous class stays"},
		Help: "name of the built-in default StorageClass (default: local-path)",
	}, {
		Name: "service-account-issuer", Scope: ClusterScope, value: one(&s.Issuer, text), Traits: Portable | Inherited,
		Change: whileStopped("another --service-account-issuer invalidates the tokens of running pods"),
		Help:   "issuer and default audience of service account tokens (default: https://kubernetes.default.svc)",
	}, {
		Name: "api-audiences", Scope: ClusterScope, value: separated(&s.APIAudiences, audience), Traits: Portable | Inherited,
		Change: whileStopped("other --api-audiences can invalidate the tokens of running pods"),
		Help:   "audiences that the API server accepts in tokens, and gives to new ones by default (default: the issuer)",
	}, {
		Name: "service-account-jwks-uri", Scope: ClusterScope, value: one(&s.JWKSURI, httpsURL), Traits: Portable | Inherited,
		Help: "URL of the public keys in the OpenID discovery document (default: the API server's /openid/v1/jwks)",
	}, {
		Name: "snapshot-interval", Scope: HostScope, value: one(&s.SnapshotInterval, duration), Default: "6h0m0s",
		Traits: Portable | Protected,
		Help:   "interval between automatic snapshots; 0 disables them",
	}, {
		Name: "authentication-config", Scope: ClusterScope, value: one(&s.Authentication, file), Traits: Inherited,
		Help: "path to an AuthenticationConfiguration file for OIDC and anonymous access (default: authentication.yaml in the data directory, if present)",
	}, {
		Name: "anonymous-auth", Scope: ClusterScope, value: one(&s.AnonymousAuth, optional), Traits: Portable | Inherited | Protected,
		Permissive: "true",
		Help: "true to let RBAC decide on all requests without credentials, or false to reject them " +
			"(default: accept them for health checks and the version)",
	}, {
		Name: "encryption-provider-config", Scope: HostScope, value: one(&s.Encryption, file), Traits: Protected,
		Help: "path to an EncryptionConfiguration file for encryption at rest (default: encryption.yaml in the data directory, if present)",
	}, {
		Name: "etcd-servers", Scope: HostScope, value: separated(&s.Etcd.Endpoints, text),
		Storage: Recorded, Record: in("Etcd.Endpoints"),
		Help: "URLs of an external etcd cluster (default: embedded etcd)",
	}, {
		Name: "etcd-cafile", Scope: HostScope, value: one(&s.Etcd.CAFile, file),
		Storage: Recorded, Record: in("Etcd.CAFile").partOf("etcd-servers"),
		Help: "CA file for verifying --etcd-servers",
	}, {
		Name: "etcd-certfile", Scope: HostScope, value: one(&s.Etcd.CertFile, file),
		Storage: Recorded, Record: in("Etcd.CertFile").partOf("etcd-servers"),
		Help: "client certificate for --etcd-servers",
	}, {
		Name: "etcd-keyfile", Scope: HostScope, value: one(&s.Etcd.KeyFile, file),
		Storage: Recorded, Record: in("Etcd.KeyFile").partOf("etcd-servers"),
		Help: "client key for --etcd-servers",
	}}
}

func podSettings(s *Settings) []Setting {
	newPods := Change{Note: "existing pods keep their tolerations"}
	return []Setting{{
		Name: "enable-admission-plugins", Scope: ClusterScope, value: separated(&s.Admission.Enable, text),
		Traits: Portable | Inherited | Protected,
		Help:   "admission plugins to enable in addition to the default ones, such as AlwaysPullImages,PodNodeSelector",
	}, {
		Name: "disable-admission-plugins", Scope: ClusterScope, value: separated(&s.Admission.Disable, text), Traits: Portable | Inherited,
		Help: "default admission plugins to disable",
	}, {
		Name: "admission-control-config-file", Scope: ClusterScope, value: one(&s.Admission.File, file), Traits: Inherited | Protected,
		Help: "path to an AdmissionConfiguration file, such as for Pod Security's defaults and exemptions",
	}, {
		Name: "scheduler-config", Scope: ClusterScope, value: one(&s.SchedulerConfig, file), Traits: Inherited,
		Help: "path to a KubeSchedulerConfiguration file",
	}, {
		Name: "node-monitor-grace-period", Scope: ClusterScope, value: one(&s.NodeGracePeriod, durationFrom(2*time.Second)),
		Default: "50s", Traits: Portable | Inherited,
		Help: "how long a node may be silent before it becomes NotReady",
	}, {
		Name: "default-not-ready-toleration-seconds", Scope: ClusterScope, value: one(&s.Admission.NotReadySeconds, count),
		Default: "300", Traits: Portable | Inherited, Change: newPods,
		Help: "seconds that a pod without such a toleration stays on a node that reports NotReady",
	}, {
		Name: "default-unreachable-toleration-seconds", Scope: ClusterScope, value: one(&s.Admission.UnreachableSeconds, count),
		Default: "300", Traits: Portable | Inherited, Change: newPods,
		Help: "seconds that a pod without such a toleration stays on a silent node, after the grace period",
	}}
}

func auditSettings(s *Settings) []Setting {
	return []Setting{{
		Name: "audit-policy-file", Scope: ClusterScope, value: one(&s.Audit.PolicyFile, file), Traits: Inherited | Protected,
		Help: "path to an audit Policy file (default: audit-policy.yaml in the data directory, if present)",
	}, {
		Name: "audit-log-path", Scope: HostScope, value: one(&s.Audit.LogFile, file), Traits: Protected,
		Help: "path of the audit log, or - for standard output (default: log/audit.log in the data directory, unless a webhook is set)",
	}, {
		Name: "audit-log-maxsize", Scope: HostScope, value: one(&s.Audit.LogMiB, count), Default: "100", Traits: Portable | Protected,
		Help: "size in MiB at which the audit log is rotated; 0 disables rotation",
	}, {
		Name: "audit-log-maxage", Scope: HostScope, value: one(&s.Audit.LogDays, count), Default: "366", Traits: Portable | Protected,
		Help: "days to keep rotated audit logs; 0 means no limit",
	}, {
		Name: "audit-log-maxbackup", Scope: HostScope, value: one(&s.Audit.LogBackups, count), Default: "100", Traits: Portable | Protected,
		Help: "number of rotated audit logs to keep; 0 keeps all",
	}, {
		Name: "audit-webhook-config-file", Scope: ClusterScope, value: one(&s.Audit.WebhookFile, file), Traits: Protected,
		Help: "path to the kubeconfig of an audit webhook",
	}}
}

func backupSettings(s *Settings) []Setting {
	return []Setting{{
		Name: "backup-to", Scope: ClusterScope, value: one(&s.Backup.To, bucket),
		Traits: Portable | Protected, Change: Change{Note: "existing backups stay"},
		Help: "s3://BUCKET/PREFIX or a directory to upload backups to regularly",
	}, {
		Name: "backup-interval", Scope: ClusterScope, value: one(&s.Backup.Interval, durationFrom(time.Second)),
		Traits: Portable | Protected,
		Help:   "interval between off-site backups (a new schedule gets 1h)",
	}, {
		Name: "backup-keep", Scope: ClusterScope, value: one(&s.Backup.Keep, keep),
		Traits: Portable | Protected,
		Help:   "scheduled off-site backups to keep: a number, or a calendar (a new schedule gets last=14,hourly=24,daily=14)",
	}, {
		Name: "backup-volumes", Scope: ClusterScope, value: one(&s.Backup.Volumes, boolean), Default: "true", Traits: Portable | Protected,
		Help: "include all nodes' local-path volumes in off-site backups",
	}, {
		Name: "backup-recipients", Scope: ClusterScope, value: separated(&s.Backup.Recipients, recipient), Traits: Portable | Protected,
		Help: "age public keys to encrypt all backups and snapshots for, or none to upload clear text; --backup-to requires it",
	}, {
		// The credentials stay out of etcd, because they can read backups, which have the keys that protect its contents.
		Name: "s3-config", Scope: HostScope, value: one(&s.Backup.S3Config, file), Traits: Protected,
		Help: "path to a file with the S3 endpoint and credentials (default: s3.yaml in the data directory)",
	}}
}
