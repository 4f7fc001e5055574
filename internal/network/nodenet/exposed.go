package nodenet

import (
	"cmp"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/vishvananda/netlink"
	v1 "k8s.io/api/core/v1"

	"github.com/proa-project/proa/internal/kube/nodemeta"
	podspec "github.com/proa-project/proa/internal/kube/pods"
	"github.com/proa-project/proa/internal/kube/portowner"
	"github.com/proa-project/proa/internal/network/netdump"
	"github.com/proa-project/proa/internal/network/nft"
	"github.com/proa-project/proa/internal/network/proxy"
)

// Port is a port of the node's network namespace.
type Port struct {
	Address                  netip.Addr // zero or unspecified for all addresses
	Port                     uint16
	Protocol                 string
	Purpose                  string // empty for a socket of this process
	Firewall, Remedy, Reason string // as in firewall.Judgement
}

// workloadPort is a port that a Service or a pod declares.
type workloadPort struct {
	nodemeta.BlockedPort // without a Firewall unless it is blocked

	families  []netip.Addr // without an Address, it is served in the families of these
	published bool
	socket    bool // it is not translated
}

// Exposed returns the cluster's ports at addresses other than its own, and whether load balancers are public. pods are
// those of this node. With an error, the list is incomplete. It may be called at any time after StartServices.
func (n *Network) Exposed(pods []*v1.Pod) (ports []Port, public bool, err error) {
	host, hostErr := n.readFirewalls()
	workloads, public := n.workloadPorts(pods, host)
	for _, w := range workloads {
		if w.Kind != nodemeta.HostNetwork { // the sockets show which of these are in use
			purpose := fmt.Sprintf("%s of %s/%s", w.Kind, w.Namespace, w.Name)
			ports = append(ports, Port{w.Address, w.Port, string(w.Protocol), purpose, w.Firewall, w.Remedy, w.Reason})
		}
	}

	id := n.cfg.Layout.ID
	for link, port := range map[string]uint16{nft.VXLANLink(id): nft.VXLANPort, nft.WireGuardLink(id): nft.WireGuardPort} {
		if _, err := netlink.LinkByName(link); err == nil {
			ports = append(ports, Port{Address: n.cfg.Bind, Port: port, Protocol: "UDP", Purpose: "tunnel between nodes"})
		}
	}

	sockets, err := ListeningPorts(pods)
	host.judgeSockets(sockets, n.proxy.PublishedSockets())
	ports = append(ports, sockets...)
	return slices.DeleteFunc(ports, func(p Port) bool { return n.inCluster(p.Address) }), public, cmp.Or(err, hostErr)
}

// workloadPorts returns the ports of Services and pods at the host's addresses, and whether load balancers are public.
func (n *Network) workloadPorts(pods []*v1.Pod, host hostFirewalls) (ports []workloadPort, public bool) {
	frontends, public := n.proxy.Exposed()
	ports = append(n.servicePorts(frontends), n.podPorts(pods)...)
	ports = slices.DeleteFunc(ports, func(p workloadPort) bool { return p.Address.IsLoopback() || n.inCluster(p.Address) })
	conflicts := n.proxy.Conflicts()
	ports = slices.DeleteFunc(ports, func(p workloadPort) bool { return p.isLost(conflicts) })

	mapped, standIns := n.mappedPorts(), n.proxy.PublishedSockets()
	for i := range ports {
		p := &ports[i]
		at := proxy.ProtocolPort{Protocol: p.Protocol, Port: p.Port}
		p.socket = p.Kind == nodemeta.HostNetwork
		p.published = p.published || (mapped[at] && !p.socket) || (standIns[at] && p.socket)
		j := host.judge(*p)
		p.Firewall, p.Remedy, p.Reason = j.Firewall, j.Remedy, j.Reason
	}

	slices.SortFunc(ports, func(a, b workloadPort) int {
		return cmp.Or(cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Name, b.Name), cmp.Compare(a.Kind, b.Kind),
			cmp.Compare(a.Port, b.Port), cmp.Compare(a.Protocol, b.Protocol), a.Address.Compare(b.Address))
	})
	return ports, public
}

// isLost reports whether others own the port at all of its addresses.
func (p workloadPort) isLost(conflicts []portowner.Conflict) bool {
	addrs := p.families
	if p.Address.IsValid() {
		addrs = []netip.Addr{p.Address}
	}
	isKept := func(addr netip.Addr) bool {
		return !slices.ContainsFunc(conflicts, func(c portowner.Conflict) bool {
			l := c.Loser
			isThis := l.Kind == p.Kind && l.Namespace == p.Namespace && l.Name == p.Name && l.Protocol == p.Protocol && l.Port == p.Port
			return isThis && c.IsTotal() && (l.Addr == addr || l.Addr.IsUnspecified() && l.Addr.Is4() == addr.Is4())
		})
	}
	return len(addrs) > 0 && !slices.ContainsFunc(addrs, isKept)
}

var frontendKinds = map[proxy.FrontendKind]nodemeta.PortKind{
	proxy.OneAddress: nodemeta.ExternalIP, proxy.NodePort: nodemeta.NodePort, proxy.LoadBalancerPort: nodemeta.LoadBalancer,
}

func (n *Network) servicePorts(frontends map[string][]proxy.Exposure) (ports []workloadPort) {
	for service, all := range frontends {
		namespace, name, _ := strings.Cut(service, "/")
		index := map[nodemeta.BlockedPort]int{} // a dual-stack Service has each node port twice
		for _, at := range all {
			p := nodemeta.BlockedPort{
				Kind: frontendKinds[at.Kind], Namespace: namespace, Name: name, Address: at.Addr, Port: at.Port, Protocol: at.Protocol,
			}
			if at.Kind == proxy.NodePort {
				p.Address = n.cfg.Bind
			}
			if _, known := index[p]; !known {
				index[p] = len(ports)
				ports = append(ports, workloadPort{BlockedPort: p, published: at.Published})
			}
			ports[index[p]].families = append(ports[index[p]].families, at.Addr)
		}
	}
	return ports
}

func (n *Network) podPorts(pods []*v1.Pod) (ports []workloadPort) {
	for _, pod := range slices.DeleteFunc(slices.Clone(pods), podspec.IsTerminal) {
		port := workloadPort{BlockedPort: nodemeta.BlockedPort{Kind: nodemeta.HostNetwork, Namespace: pod.Namespace, Name: pod.Name}}
		if !pod.Spec.HostNetwork {
			port.Kind, port.families = nodemeta.HostPort, n.Pods.NodeAddrs()
		}
		for _, c := range slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers) {
			for _, p := range c.Ports {
				port.Port, port.Protocol = uint16(p.HostPort), p.Protocol
				if port.Address, _ = netip.ParseAddr(p.HostIP); port.Address.IsUnspecified() {
					port.Address = netip.Addr{}
				}
				if p.HostPort != 0 {
					ports = append(ports, port)
				}
			}
		}
	}
	return ports
}

// ListeningPorts returns the sockets of this process and of hostNetwork pods, which need not declare their ports.
func ListeningPorts(pods []*v1.Pod) (ports []Port, err error) {
	listeners, err := netdump.Listeners()
	processes := hostNetworkProcesses(pods)
	processes["/proc/self"] = ""

	owners := map[string]string{}
	for dir, purpose := range processes {
		files, _ := filepath.Glob(dir + "/fd/*")
		for _, file := range files {
			if target, err := os.Readlink(file); err == nil { // otherwise it has been closed
				owners[target] = purpose
			}
		}
	}

	for _, l := range listeners {
		if purpose, ours := owners[fmt.Sprintf("socket:[%d]", l.Inode)]; ours {
			ports = append(ports, Port{Address: l.At.Addr(), Port: l.At.Port(), Protocol: string(l.Protocol), Purpose: purpose})
		}
	}
	return ports, err
}

// hostNetworkProcesses maps directories in /proc to the description of a pod. With every runtime, the path of a pod's
// cgroup contains its UID, which systemd writes with underscores.
func hostNetworkProcesses(pods []*v1.Pod) map[string]string {
	processes := map[string]string{}
	pods = slices.DeleteFunc(slices.Clone(pods), func(p *v1.Pod) bool { return !p.Spec.HostNetwork })
	if len(pods) == 0 {
		return processes
	}

	dirs, _ := filepath.Glob("/proc/[0-9]*")
	for _, dir := range dirs {
		data, _ := os.ReadFile(dir + "/cgroup") // the process may have exited
		cgroups := strings.ReplaceAll(string(data), "_", "-")
		for _, pod := range pods {
			if strings.Contains(cgroups, "pod"+cmp.Or(pod.Annotations[v1.MirrorPodAnnotationKey], string(pod.UID))) {
				processes[dir] = "hostNetwork pod " + pod.Namespace + "/" + pod.Name
			}
		}
	}
	return processes
}
