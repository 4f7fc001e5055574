package proxy

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/proa-project/proa/internal/kube/nodemeta"
	"github.com/proa-project/proa/internal/kube/portowner"
	"github.com/proa-project/proa/internal/kube/standing"
	"github.com/proa-project/proa/internal/network/nft"
)

// FrontendKind specifies which destination addresses a frontend matches.
type FrontendKind string

const (
	// OneAddress matches a cluster IP, an external IP or a load balancer's IP.
	OneAddress FrontendKind = ""
	// NodePort matches every address of this node.
	NodePort FrontendKind = "node"
	// LoadBalancerPort matches one address of this node, unless another Service has it as an external IP.
	LoadBalancerPort FrontendKind = "balancer"
)

// Frontend is the address, protocol and port that clients of a service send to. Addr is
// the unspecified address of its family if Kind is NodePort.
type Frontend struct {
	Kind     FrontendKind
	Addr     netip.Addr
	Protocol v1.Protocol
	Port     uint16
}

// Action specifies how a frontend's packets are handled.
type Action struct {
	Pool string // name of the endpoint pool that packets go to; "" = none
	// InternalPool replaces Pool for in-cluster clients (pods and this node's processes); if "", Pool serves all
	// clients. The two differ for externalTrafficPolicy: Local, where Pool holds only this node's endpoints.
	InternalPool string
	Masquerade   bool     // SNAT, so that an endpoint on another node replies through this one
	Fallback     Fallback // how to handle packets that have no endpoint
	Firewall     string   // key into Rules.Firewalls; "" allows all sources
	Published    bool     // the default of the host's firewall does not apply
}

// Fallback specifies how packets without an endpoint are handled.
type Fallback string

// Values of Action.Fallback. Reject rejects the packet and Drop discards it. Pass does neither, and is used when
// endpoints are available.
const (
	Pass   Fallback = ""
	Reject Fallback = "refuse"
	Drop   Fallback = "drop"
)

// Pool is a set of endpoints to choose from.
type Pool struct {
	Name      string // a hash of the contents, so any change yields a new name
	Protocol  uint8
	Endpoints []netip.AddrPort
	// Affinity identifies the Service port for session affinity: clients stick to their endpoint until AffinityTimeout
	// after their last connection. "" disables session affinity.
	Affinity        string
	AffinityTimeout time.Duration
}

// Rules is the compiled nftables state of one Service.
type Rules struct {
	Pools          map[string]Pool
	Frontends      map[Frontend]Action
	Firewalls      map[string][]netip.Prefix // loadBalancerSourceRanges, by a hash of the contents
	ClusterIPs     []netip.Addr
	LocalEndpoints []netip.Addr // endpoints on this node, which need hairpin NAT
	// HostSockets are the endpoints in this host's network, which its firewalls would close.
	HostSockets []HostSocket
	HealthCheck *HealthCheck
	// Serving holds, for each UDP frontend, the sorted endpoints that keep their flows even if they get no new ones.
	Serving map[Frontend][]netip.AddrPort
	// Stranded has the frontends whose endpoints are all on silent nodes. It is nil if there are none.
	Stranded map[Frontend]bool
	// Claims are the frontends for clients outside the cluster, including those that have no rules because of Node.Rivals.
	Claims []portowner.Claim
	// Rejected is the reason why the Service has no rules, or the first reason why some of its frontends have none.
	Rejected error
}

// HealthCheck is the response served on a Service's healthCheckNodePort.
type HealthCheck struct {
	Port           uint16
	Namespace      string
	Name           string
	LocalEndpoints int // number of ready local endpoints
}

// Node holds the properties of the local node that Service rules depend on.
type Node struct {
	Name      string
	Zone      string
	Addresses []netip.Addr // addresses at which the built-in load balancers are reached
	// InternalIPs only identify the node in loadBalancerSourceRanges.
	InternalIPs []netip.Addr
	// Public is set if the built-in load balancers are also reached at HostAddresses.
	Public        bool
	HostAddresses []netip.Addr
	// Floating is the floating IP on a server, whether or not it holds that now.
	Floating netip.Addr
	// Mapped are the ports that a port mapping publishes at HostAddresses, whatever serves them.
	Mapped map[ProtocolPort]bool
	// Rivals are the claims of pods and host processes to the ports of the Service. Its load balancer yields to them.
	Rivals    map[ProtocolPort][]portowner.Claim
	Protected Protected
	// Standings are those of the other nodes.
	Standings standing.Table
	accused   bool // see SetStandings
}

// nodeOf converts an API Node to a Node, with only the name, zone and addresses.
func nodeOf(n *v1.Node) Node {
	addrs := append(nodemeta.ClusterAddresses(n), nodemeta.Addresses(n, v1.NodeExternalIP)...)
	internal := nodemeta.Addresses(n, v1.NodeInternalIP)
	return Node{
		Name: n.Name, Zone: n.Labels[v1.LabelTopologyZone],
		Addresses: addrs[:min(len(addrs), maxNodeAddresses)], InternalIPs: internal[:min(len(internal), maxNodeAddresses)],
	}
}

func (n Node) equal(o Node) bool {
	return n.Name == o.Name && n.Zone == o.Zone && slices.Equal(n.Addresses, o.Addresses) && slices.Equal(n.InternalIPs, o.InternalIPs)
}

// ProtocolPort is a port of a host.
type ProtocolPort struct {
	Protocol v1.Protocol
	Port     uint16
}

// Compile returns the rules of a service on a node, from all of its EndpointSlices.
func Compile(s *v1.Service, all []*discovery.EndpointSlice, node Node) Rules {
	r := newRules()
	if !isProxied(s) {
		return r
	}
	all = slices.DeleteFunc(slices.Clone(all), isHeadless)
	index := indexByPort(all)
	if err := checkLimits(s, index); err != nil {
		r.Rejected = fmt.Errorf("the Service gets no traffic: %w", err)
		return r
	}
	for _, text := range s.Spec.ClusterIPs {
		addr, err := netip.ParseAddr(text)
		if err != nil {
			continue
		}
		r.ClusterIPs = append(r.ClusterIPs, addr)
		c := compiler{Rules: &r, service: s, addr: addr, node: node, family: addressType(addr)}
		c.externalIPs, c.balancers = c.addressesIn(s.Spec.ExternalIPs), c.addressesIn(loadBalancerIPs(s))
		if usesNodeAddresses(s) {
			c.balancers = slices.DeleteFunc(c.balancers, node.cannotVerify)
		}
		if ranges := c.sourceRanges(); len(ranges) > 0 {
			c.firewall = "fw-" + nft.Hash(ranges)
			r.Firewalls[c.firewall] = ranges
		}
		for i := range s.Spec.Ports {
			c.port(&s.Spec.Ports[i], index)
		}
	}
	slices.SortFunc(r.LocalEndpoints, netip.Addr.Compare)
	r.LocalEndpoints = slices.Compact(r.LocalEndpoints)
	r.HealthCheck = healthOf(s, all, node)
	return r
}

func newRules() Rules {
	return Rules{Pools: map[string]Pool{}, Frontends: map[Frontend]Action{}, Firewalls: map[string][]netip.Prefix{}, Serving: map[Frontend][]netip.AddrPort{}}
}

// of returns the rules for one IP family.
func (r Rules) of(f *nft.Family) Rules {
	some := newRules()
	some.Serving = r.Serving
	some.Stranded = r.Stranded
	for name, ranges := range r.Firewalls {
		if f.Has(ranges[0].Addr()) {
			some.Firewalls[name] = ranges
		}
	}
	for at, front := range r.Frontends {
		if f.Has(at.Addr) {
			some.Frontends[at] = front
		}
	}
	for name, p := range r.Pools {
		if f.Has(p.Endpoints[0].Addr()) {
			some.Pools[name] = p
		}
	}
	other := func(a netip.Addr) bool { return !f.Has(a) }
	some.ClusterIPs = slices.DeleteFunc(slices.Clone(r.ClusterIPs), other)
	some.HostSockets = slices.DeleteFunc(slices.Clone(r.HostSockets), func(s HostSocket) bool { return other(s.At.Addr()) })
	some.LocalEndpoints = slices.DeleteFunc(slices.Clone(r.LocalEndpoints), other)
	return some
}

// otherProxyLabel marks a Service as handled by another proxy, so this one ignores it.
const otherProxyLabel = "service.kubernetes.io/service-proxy-name"

// isProxied reports whether a Service has a cluster IP that this proxy must serve.
func isProxied(s *v1.Service) bool {
	_, other := s.Labels[otherProxyLabel]
	return !other && s.Spec.Type != v1.ServiceTypeExternalName && s.Spec.ClusterIP != "" && s.Spec.ClusterIP != v1.ClusterIPNone
}

// isHeadless reports whether an EndpointSlice has the headless label. Such slices are used only by DNS and are never
// proxied.
func isHeadless(s *discovery.EndpointSlice) bool {
	_, is := s.Labels[v1.IsHeadlessService]
	return is
}

func addressType(a netip.Addr) discovery.AddressType {
	if a.Is4() {
		return discovery.AddressTypeIPv4
	}
	return discovery.AddressTypeIPv6
}

// compiler compiles one Service for one IP family.
type compiler struct {
	*Rules
	service *v1.Service
	addr    netip.Addr // the cluster IP
	node    Node
	family  discovery.AddressType

	externalIPs, balancers []netip.Addr
	firewall               string // name of the load balancers' source range filter
}

func (c *compiler) port(p *v1.ServicePort, index slicesByPort) {
	found := endpointsOf(index[portKey{c.family, p.Name, p.Protocol}])
	c.LocalEndpoints = append(c.LocalEndpoints, found.addressesOn(c.node.Name)...)
	cluster, local, exist := c.pool(p, found.forCluster(c.node)), c.pool(p, found.forNode(c.node.Name)), found.exist()

	inside := Action{Pool: cluster.Name}
	if p := c.service.Spec.InternalTrafficPolicy; p != nil && *p == v1.ServiceInternalTrafficPolicyLocal {
		inside.Pool = local.Name
	}
	outside := Action{Pool: cluster.Name, Masquerade: true}
	if c.service.Spec.ExternalTrafficPolicy == v1.ServiceExternalTrafficPolicyLocal || c.prefersThisNode(found) {
		outside = Action{Pool: local.Name, InternalPool: cluster.Name}
	}
	frontends := c.external(p, withFallback(outside, exist))
	c.addHostSockets(p, found, frontends)
	frontends[c.frontend(OneAddress, c.addr, p, p.Port)] = withFallback(inside, exist)
	if p.Protocol == v1.ProtocolUDP {
		serving := found.filter(func(e endpoint) bool { return e.ready || e.serving }).addrs()
		for at := range frontends {
			c.Serving[at] = serving
		}
	}
	if exist && !found.anyResponds(c.node.Standings) {
		c.strand(frontends)
	}
	for at, f := range frontends {
		c.Frontends[at] = f
		for _, pool := range []Pool{cluster, local} {
			if pool.Name != "" && (pool.Name == f.Pool || pool.Name == f.InternalPool) {
				c.Pools[pool.Name] = pool
			}
		}
	}
}

func (c *compiler) strand(frontends map[Frontend]Action) {
	if c.Stranded == nil {
		c.Stranded = map[Frontend]bool{}
	}
	for at := range frontends {
		c.Stranded[at] = true
	}
}

// withFallback sets an action's fallback. Packets are rejected if the Service has no endpoints at all, and dropped if
// it has some but none that this node may use.
func withFallback(f Action, exist bool) Action {
	switch {
	case !exist:
		return Action{Fallback: Reject}
	case f.Pool == "":
		f.Fallback = Drop
	}
	return f
}

// external returns the frontends for clients outside of the cluster: external IPs, the
// node port and load balancers.
func (c *compiler) external(p *v1.ServicePort, f Action) map[Frontend]Action {
	frontends := map[Frontend]Action{}
	add := func(kind nodemeta.PortKind, at Frontend) {
		if c.claim(kind, at) {
			frontends[at] = f
		}
	}
	for _, ip := range c.externalIPs {
		add(nodemeta.ExternalIP, c.frontend(OneAddress, ip, p, p.Port))
	}
	switch {
	case p.NodePort == 0:
	case !hasBuiltInBalancer(c.service) || c.opensNodePort(p):
		add(nodemeta.NodePort, c.frontend(NodePort, c.unspecified(), p, p.NodePort))
	default: // the node port must not bypass a private load balancer
		for _, ip := range c.inFamily(append([]netip.Addr{loopback}, c.node.Addresses...)) {
			add(nodemeta.NodePort, c.frontend(LoadBalancerPort, ip, p, p.NodePort))
		}
	}

	f.Firewall, f.Published = c.firewall, c.node.Public
	for _, ip := range c.balancers {
		switch at := c.frontend(OneAddress, ip, p, p.Port); {
		case ip == c.node.Floating && usesNodeAddresses(c.service):
		case c.isPrivateElsewhere(at):
			frontends[at] = viaAnyNode(f)
		case !c.isNodeAddress(ip):
			add(nodemeta.ExternalIP, at)
		default:
			for _, own := range c.withHostAddresses(ip, p) {
				add(nodemeta.LoadBalancer, c.frontend(LoadBalancerPort, own, p, p.Port))
			}
		}
	}

	// The floating IP does not follow the endpoints, so its holder must serve it with any traffic policy.
	if c.servesFloatingIP() {
		f = viaAnyNode(f)
		add(nodemeta.LoadBalancer, c.frontend(LoadBalancerPort, c.node.Floating, p, p.Port))
	}
	return frontends
}

// claim records the Service's claim to an external frontend, and reports whether that gets rules. Among Services, the
// order of the table's lookups and of the model's claims is that of portowner.Precedence.
func (c *compiler) claim(kind nodemeta.PortKind, at Frontend) bool {
	err := c.node.checkExternal(at)
	if err != nil && c.Rejected == nil {
		c.Rejected = fmt.Errorf("an address of the Service is ignored: %w", err)
	}
	if err != nil && !errors.Is(err, errReserved) {
		return false
	}

	isOwn := func(addrs []netip.Addr) bool { return slices.Contains(addrs, at.Addr) }
	claim := portowner.Claim{
		Kind: kind, Namespace: c.service.Namespace, Name: c.service.Name, Created: c.service.CreationTimestamp.Unix(),
		Addr: at.Addr, Protocol: at.Protocol, Port: at.Port,
		Remote: at.Kind == OneAddress && !isOwn(c.node.Addresses) && !isOwn(c.node.InternalIPs) && !c.node.isHostAddress(at.Addr),
	}
	c.Claims = append(c.Claims, claim)
	_, lost := portowner.Owner(c.node.Rivals[portOf(claim)], claim)
	return err == nil && !lost
}

// opensNodePort reports whether other hosts may reach a node port of the built-in load balancer. A Service that has only
// dedicated addresses is private even if the others are public.
func (c *compiler) opensNodePort(p *v1.ServicePort) bool {
	dedicated := len(loadBalancerIPs(c.service)) > 0 && !hasSharedAddress(c.service, c.node)
	return c.node.Mapped[ProtocolPort{p.Protocol, uint16(p.NodePort)}] || (c.node.Public && !dedicated)
}

// isPrivateElsewhere reports whether the built-in load balancer may be served at a frontend that is a dedicated address,
// or the cluster address of another node.
func (c *compiler) isPrivateElsewhere(at Frontend) bool {
	protected := c.node.Protected
	if !usesNodeAddresses(c.service) || !protected.isPodAddress(at.Addr) || c.isNodeAddress(at.Addr) {
		return false
	}
	return protected.isUnassigned(at.Addr) || protected.check(at) == nil
}

// viaAnyNode returns the action for such a frontend. The host of an isolated cluster sends all its traffic to the first
// node, so with externalTrafficPolicy Local, a node without endpoints must forward it.
func viaAnyNode(f Action) Action {
	if f.Pool == "" && f.InternalPool != "" {
		f.Pool, f.Masquerade, f.Fallback = f.InternalPool, true, Pass
	}
	return f
}

var loopback = netip.AddrFrom4([4]byte{127, 0, 0, 1})

// withHostAddresses returns the addresses at which this node serves a load balancer whose status names the node's address.
// The controller lists the host's addresses in the same cases. They are not read from the status, where other nodes can
// put any address.
func (c *compiler) withHostAddresses(named netip.Addr, p *v1.ServicePort) []netip.Addr {
	if usesNodeAddresses(c.service) && c.node.publishes(p.Protocol, p.Port) {
		return append(c.inFamily(c.node.HostAddresses), named)
	}
	return []netip.Addr{named}
}

func (n Node) publishes(protocol v1.Protocol, port int32) bool {
	return n.Public || n.Mapped[ProtocolPort{protocol, uint16(port)}]
}

// hasBuiltInBalancer reports whether a Service has the built-in load balancer, or is waiting for it.
func hasBuiltInBalancer(s *v1.Service) bool {
	pending := len(s.Status.LoadBalancer.Ingress) == 0
	return s.Spec.Type == v1.ServiceTypeLoadBalancer && s.Spec.LoadBalancerClass == nil && (pending || usesNodeAddresses(s))
}

func (c *compiler) inFamily(addrs []netip.Addr) []netip.Addr {
	return slices.DeleteFunc(slices.Clone(addrs), func(a netip.Addr) bool { return a.Is4() != c.addr.Is4() })
}

func (c *compiler) isNodeAddress(a netip.Addr) bool { return slices.Contains(c.node.Addresses, a) }

func loadBalancerIPs(s *v1.Service) (addrs []string) {
	if s.Spec.Type != v1.ServiceTypeLoadBalancer {
		return nil
	}
	for _, in := range s.Status.LoadBalancer.Ingress {
		if in.IP != "" && (in.IPMode == nil || *in.IPMode == v1.LoadBalancerIPModeVIP) {
			addrs = append(addrs, in.IP)
		}
	}
	return addrs
}

// nodeAddressesCondition is the Service condition in which the built-in load balancer controller lists the node
// addresses that it assigned.
const nodeAddressesCondition = "proa.dev/NodeAddresses"

// usesNodeAddresses reports whether the built-in controller assigned the load balancer's addresses. It copies all but
// the dedicated ones from Nodes.
func usesNodeAddresses(s *v1.Service) bool {
	c := meta.FindStatusCondition(s.Status.Conditions, nodeAddressesCondition)
	return c != nil && c.Message == strings.Join(loadBalancerIPs(s), ", ")
}

// cannotVerify reports whether a load balancer address is untrusted. Only this node's addresses and those in a pod CIDR
// are trusted. Any other address was copied from another Node's status, and a malicious node could list an arbitrary
// address there to hijack traffic. The proxy does not DNAT untrusted addresses.
func (n Node) cannotVerify(a netip.Addr) bool {
	return !slices.Contains(n.Addresses, a) && !n.Protected.isPodAddress(a) && a != n.Floating
}

// addressesIn parses the addresses that are of the compiler's family.
func (c *compiler) addressesIn(texts []string) (addrs []netip.Addr) {
	for _, text := range texts {
		if a, err := netip.ParseAddr(text); err == nil && a.Is4() == c.addr.Is4() {
			addrs = append(addrs, a)
		}
	}
	return addrs
}

// sourceRanges returns the Service's loadBalancerSourceRanges for the IP family being compiled, or nil if all clients
// are allowed. If the Service only lists ranges of the other family, the result matches no client.
//
// If the ranges include this node, the load balancer IPs are added to them. When the node connects to a load balancer
// IP that is assigned locally, that IP is also the source address. It connects to the others from its cluster address,
// which is therefore added too.
func (c *compiler) sourceRanges() (ranges []netip.Prefix) {
	if len(c.service.Spec.LoadBalancerSourceRanges) == 0 || len(c.balancers) == 0 {
		return nil
	}
	for _, text := range c.service.Spec.LoadBalancerSourceRanges {
		p, err := netip.ParsePrefix(strings.TrimSpace(text))
		if err != nil || p.Addr().Is4() != c.addr.Is4() {
			continue
		}
		if p.Bits() == 0 {
			return nil
		}
		ranges = append(ranges, p.Masked())
	}
	own := slices.Concat(c.node.Addresses, c.node.InternalIPs)
	if slices.ContainsFunc(ranges, func(p netip.Prefix) bool { return slices.ContainsFunc(own, p.Contains) }) {
		clusterAddrs := slices.DeleteFunc(c.inFamily(c.node.Addresses), func(a netip.Addr) bool { return !c.node.Protected.isPodAddress(a) })
		for _, ip := range slices.Concat(c.balancers, clusterAddrs) {
			ranges = append(ranges, netip.PrefixFrom(ip, ip.BitLen()))
		}
	}
	if len(ranges) == 0 {
		return []netip.Prefix{netip.PrefixFrom(c.unspecified(), c.addr.BitLen())}
	}
	slices.SortFunc(ranges, netip.Prefix.Compare)
	return slices.Compact(ranges)
}

func (c *compiler) unspecified() netip.Addr {
	if c.addr.Is4() {
		return netip.IPv4Unspecified()
	}
	return netip.IPv6Unspecified()
}

func (c *compiler) frontend(place FrontendKind, addr netip.Addr, p *v1.ServicePort, number int32) Frontend {
	return Frontend{place, addr, p.Protocol, uint16(number)}
}

// pool returns a Pool of the given endpoints, or the zero Pool if there are none.
func (c *compiler) pool(p *v1.ServicePort, to []netip.AddrPort) Pool {
	if len(to) == 0 {
		return Pool{}
	}
	pool := Pool{Protocol: protocolNumber(p.Protocol), Endpoints: to}
	port := fmt.Sprintf("%s/%s %s %d %s", c.service.Namespace, c.service.Name, p.Protocol, p.Port, c.family)
	if c.service.Spec.SessionAffinity == v1.ServiceAffinityClientIP {
		// Derive the affinity key from the Service port, not from its endpoints, so that affinity survives endpoint
		// changes.
		pool.Affinity = nft.Hash(port, string(c.service.UID))
		pool.AffinityTimeout = affinityOf(c.service)
	}
	pool.Name = "pool-" + nft.Hash(port, to, pool.Affinity, pool.AffinityTimeout)
	return pool
}

func affinityOf(s *v1.Service) time.Duration {
	seconds := v1.DefaultClientIPServiceAffinitySeconds
	if a := s.Spec.SessionAffinityConfig; a != nil && a.ClientIP != nil && a.ClientIP.TimeoutSeconds != nil {
		seconds = *a.ClientIP.TimeoutSeconds
	}
	return time.Duration(seconds) * time.Second
}

func healthOf(s *v1.Service, all []*discovery.EndpointSlice, node Node) *HealthCheck {
	reserved := node.Protected.reserves(ProtocolPort{v1.ProtocolTCP, uint16(s.Spec.HealthCheckNodePort)})
	if s.Spec.HealthCheckNodePort == 0 || reserved || s.Spec.ExternalTrafficPolicy != v1.ServiceExternalTrafficPolicyLocal {
		return nil
	}
	return &HealthCheck{
		Port: uint16(s.Spec.HealthCheckNodePort), Namespace: s.Namespace, Name: s.Name,
		LocalEndpoints: readyOn(all, node.Name),
	}
}
