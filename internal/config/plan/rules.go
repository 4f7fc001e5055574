package plan

import (
	"strings"

	"github.com/proa-project/proa/internal/config/settings"
)

type rule struct {
	rejects bool
	reason  string
}

// rules is the table of impossible combinations. The first rule that applies gives the reason.
func rules(p Plan, s settings.Settings, f Facts) []rule {
	var (
		apiOnly      = p.Nodes == 0
		copied       = p.Origin == Template
		rootless     = p.Placement == UserNamespace
		asRoot       = p.Placement == Host || p.Placement == Namespaces
		externalCRI  = s.CRISocket != "" && s.CRISocket != "own"
		externalNode = externalCRI || strings.HasPrefix(s.CNI.ConfDir, "/")
		twoAddresses = s.APIAddress.IsValid() && !s.APIAddress.IsUnspecified() && s.APIAddress.String() != "127.0.0.1"
	)
	const builtIn = " uses the built-in runtime and network: leave out --api-only, --container-runtime-endpoint and --cni-conf-dir"

	return []rule{
		{apiOnly && p.Lifetime != Ephemeral, "--api-only requires --ephemeral"},
		{apiOnly && s.Nodes.Count > 1, "only a server with a node can have local nodes: leave out --api-only or --nodes"},

		{copied && rootless, "--from: a copy runs in a network namespace that is attached to the host, which needs root: " +
			"run the command with sudo"},
		{copied && (apiOnly || externalNode), "a copied cluster" + builtIn},
		{copied && len(s.Etcd.Endpoints) > 0, "a copied cluster uses the embedded etcd: leave out --etcd-servers"},

		{p.Isolated && (apiOnly || externalNode), "an isolated cluster" + builtIn},
		{!p.Isolated && s.APIAddress.IsValid(), "--api-address needs --isolated: for other clusters, use --bind-address"},
		{s.Bound().IsValid() && (p.Placement != Host || p.Lifetime == Ephemeral), "--bind-address applies to a persistent cluster " +
			"that runs as root on the host: for others, use --isolated and --api-address"},
		{s.Bound().IsValid() && p.Nodes > 1, BoundLocalNodes},
		{s.FloatingIP.IsValid() && !p.CanFloat(), "--floating-ip applies to a persistent cluster that runs as root on the host, " +
			"and not to an ephemeral, isolated, copied or rootless one, or one in a container"},
		{s.FloatingIP.IsValid() && s.FloatingIP == s.NodeIP.Unmap(), "--node-ip must be the host's own address, not the --floating-ip"},
		{len(s.RoutedInterfaces) > 0 && p.Placement != Host && p.Placement != Container, "--routed-interfaces: other hosts cannot " +
			"route to an isolated, copied or rootless cluster: use a port mapping, such as --publish 0.0.0.0:8080:80"},
		// A host could join under one of these names, and get a certificate for it from a server that lacks the name.
		{!p.Isolated && !f.SharedNames && len(s.APINames) > 0, "--api-names needs --isolated: " +
			"for other clusters, `proa kubeconfig --server` works with any name"},
		// pasta forwards a port from one address.
		{rootless && twoAddresses, "--api-address: the API server of a rootless cluster listens at 127.0.0.1 or 0.0.0.0"},
		{(p.Isolated || copied) && s.Network.LoadBalancers == "public", "--load-balancers public: an isolated or copied cluster " +
			"needs a port mapping, such as --publish 0.0.0.0:80:80"},
		{p.ForwardsOnlyAPI() && s.Network.LoadBalancers == "public", "--load-balancers public: without root, an ephemeral cluster " +
			"needs a port mapping, such as --publish 0.0.0.0:8080:80"},

		{len(s.Node.SystemPods) > 0 && (apiOnly || externalCRI), SystemPodsRuntime},
		{p.Nodes > 1 && externalNode, "local nodes need the built-in runtime and network: " +
			"leave out --container-runtime-endpoint and --cni-conf-dir"},
		{asRoot && !apiOnly && !f.Privileged, Unprivileged + ": use `docker run --privileged`, or `proa up --driver docker`"},
	}
}

// CanFloat reports whether the cluster may put a floating IP on the host's network.
func (p Plan) CanFloat() bool { return p.Placement == Host && p.Lifetime == Persistent }

// BoundLocalNodes is why a server with --bind-address cannot have local nodes.
const BoundLocalNodes = "local nodes cannot reach a server with --bind-address: use a cluster with --isolated for them"

// SystemPodsRuntime is why a node with an external runtime cannot have system pods.
const SystemPodsRuntime = "--system-pods needs the built-in runtime: leave out --api-only and --container-runtime-endpoint"

// Unprivileged is why root cannot run a node without Facts.Privileged.
const Unprivileged = "root lacks CAP_SYS_ADMIN or CAP_NET_ADMIN here, as in an unprivileged container"
