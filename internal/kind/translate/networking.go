package translate

import (
	"cmp"
	"math"
	"net/netip"
	"strings"

	"sigs.k8s.io/kind/pkg/apis/config/v1alpha4"
)

func (t *translator) networking(given v1alpha4.Networking) {
	c := v1alpha4.Cluster{Networking: given}
	v1alpha4.SetDefaultsCluster(&c)
	n, listenAddress := c.Networking, "0.0.0.0"
	switch n.IPFamily {
	case v1alpha4.IPv4Family, v1alpha4.DualStackFamily:
	case v1alpha4.IPv6Family:
		listenAddress = "::"
	default:
		t.reject("networking.ipFamily", "%.60q is not ipv4, ipv6 or dual", n.IPFamily)
		return
	}
	for _, node := range t.nodes {
		t.addPorts(node, listenAddress)
	}
	t.subnet("networking.serviceSubnet", "service-cidr", n.ServiceSubnet, n.IPFamily)
	// An isolated cluster takes kind's default by itself, unless another cluster on the host has it.
	if given.PodSubnet != "" || t.options.NoRoutes {
		t.subnet("networking.podSubnet", "cluster-cidr", n.PodSubnet, n.IPFamily)
	}
	t.apiServer(given)
	if n.DisableDefaultCNI {
		t.reject("networking.disableDefaultCNI", "nodes use proa's network, which enforces NetworkPolicies: remove the key, or test a CNI plugin with `proa up --cni-conf-dir`")
	}
	t.proxyMode("networking.kubeProxyMode", string(given.KubeProxyMode))
	if n.DNSSearch != nil {
		t.reject("networking.dnsSearch", "nodes use the host's search domains: mount a resolv.conf, and name it as resolvConf in a KubeletConfiguration patch")
	}
}

func (t *translator) apiServer(n v1alpha4.Networking) {
	switch {
	case n.APIServerPort < -1 || n.APIServerPort > math.MaxUint16:
		t.reject("networking.apiServerPort", "invalid port number: %d", n.APIServerPort)
	case n.APIServerPort > 0:
		t.Settings["api-port"] = int(n.APIServerPort)
	}
	const key, loopback = "networking.apiServerAddress", "127.0.0.1"
	switch addr, err := netip.ParseAddr(cmp.Or(n.APIServerAddress, loopback)); {
	case err != nil:
		t.reject(key, "%.60q is not an IP address", n.APIServerAddress)
	case addr.String() == loopback:
	case t.options.InContainer:
		t.reject(key, "the API server of a cluster in Docker is at %s: remove the key", loopback)
	default:
		t.Settings["api-address"] = addr.String()
	}
	if !t.options.InContainer {
		t.Settings["isolated"] = true
	}
}

func (t *translator) subnet(key, setting, text string, family v1alpha4.ClusterIPFamily) {
	for one := range strings.SplitSeq(text, ",") {
		r, err := netip.ParsePrefix(strings.TrimSpace(one))
		if err != nil || family != v1alpha4.DualStackFamily && r.Addr().Is4() != (family == v1alpha4.IPv4Family) {
			t.reject(key, "%.60q is not a CIDR for the ipFamily %s", one, family)
		}
		text = strings.Replace(text, one, r.Masked().String(), 1)
	}
	t.Settings[setting] = text
}

// noProxy is the kubeProxyMode that turns off the setting serviceProxy.
const noProxy, serviceProxy = "none", "service-proxy"

func (t *translator) proxyMode(key, mode string) {
	switch mode {
	case "", "nftables":
	case "iptables", "ipvs":
		t.note("%s: proa implements Services with nftables", key)
	case noProxy:
		t.Settings[serviceProxy] = false
	default:
		t.reject(key, "%.60q is not iptables, ipvs, nftables or none", mode)
	}
}
