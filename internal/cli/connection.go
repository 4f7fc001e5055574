package cli

import (
	"context"
	"fmt"
	"io"
	"net/netip"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
	networking "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/proa-project/proa/internal/controlplane/controllers/clusterdns"
	"github.com/proa-project/proa/internal/network/policy"
)

// connection is what the network policies say of one, as `proa why --from POD --to POD:PORT`
// prints it.
type connection struct {
	From      string            `json:"from"`
	To        string            `json:"to"`
	Allowed   bool              `json:"allowed"`
	Decisions []policy.Decision `json:"decisions"`
	Hint      string            `json:"hint,omitempty"`
	// Family is the IP family that the answer is about, if policies treat the pods' two addresses
	// differently. Other is then the answer for the other one.
	Family string      `json:"family,omitempty"`
	Other  *connection `json:"other,omitempty"`
}

// explainConnection asks the API for the pods, whose names may have a namespace, and for all
// policies. Either end may be an IP address instead.
func explainConnection(ctx context.Context, access *clusterAccess, namespace, from, to string) (*connection, error) {
	if err := access.requireAPI(); err != nil {
		return nil, err
	}
	api := access.api
	policies, err := api.NetworkingV1().NetworkPolicies(metav1.NamespaceAll).List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, err
	}
	to, port := cutPort(to)
	client, err := findEnd(ctx, api, namespace, from)
	if err != nil {
		return nil, fmt.Errorf("--from: %w", err)
	}
	server, err := findEnd(ctx, api, namespace, to)
	if err != nil {
		return nil, fmt.Errorf("--to: %w", err)
	}
	c := policy.Connection{From: client.Peer, To: server.Peer}
	if c.Port, err = server.port(port); err != nil {
		return nil, fmt.Errorf("--to: %w", err)
	}
	answer := judgeFamilies(policies.Items, c, client.name, strings.TrimSuffix(server.name+":"+port, ":"))
	if !answer.Allowed && port == "" {
		answer.Hint = "this is about all ports; ask about one with --to " + server.name + ":PORT"
	}
	return answer, nil
}

// judgeFamilies asks about the pods' first addresses, and about those of the second IP family if
// both pods have one.
func judgeFamilies(policies []networking.NetworkPolicy, c policy.Connection, from, to string) *connection {
	answer := judge(policies, c, from, to)
	client, server := secondAddr(c.From), secondAddr(c.To)
	if !client.IsValid() || !server.IsValid() {
		return answer
	}
	first := c.From.Addr
	c.From.Addr, c.To.Addr = client, server
	other := judge(policies, c, from, to)
	if !reflect.DeepEqual(answer.Decisions, other.Decisions) {
		answer.Family, other.Family, answer.Other = familyName(first), familyName(client), other
	}
	return answer
}

// secondAddr returns the address of a pod that is not of the first one's IP family.
func secondAddr(p policy.Peer) (a netip.Addr) {
	if p.Pod == nil {
		return a
	}
	for _, addr := range p.Pod.Addrs {
		if addr.Is4() != p.Addr.Is4() {
			a = addr
		}
	}
	return a
}

func familyName(a netip.Addr) string {
	if a.Is4() {
		return "IPv4"
	}
	return "IPv6"
}

func judge(policies []networking.NetworkPolicy, c policy.Connection, from, to string) *connection {
	all := make([]*networking.NetworkPolicy, len(policies))
	for i := range policies {
		all[i] = &policies[i]
	}
	answer := &connection{From: from, To: to, Allowed: true, Decisions: policy.Explain(all, c)}
	for _, d := range answer.Decisions {
		answer.Allowed = answer.Allowed && d.Allowed()
	}
	return answer
}

// cutPort separates the end of a connection from its port, if it has one.
func cutPort(to string) (end, port string) {
	if _, err := netip.ParseAddr(to); err == nil { // IPv6 addresses have colons too
		return to, ""
	}
	i := strings.LastIndex(to, ":")
	if i < 0 {
		return to, ""
	}
	return strings.Trim(to[:i], "[]"), to[i+1:]
}

// connectionEnd is a pod, or an address outside of the cluster.
type connectionEnd struct {
	policy.Peer
	name string
}

func findEnd(ctx context.Context, api kubernetes.Interface, namespace, name string) (connectionEnd, error) {
	if addr, err := netip.ParseAddr(name); err == nil {
		return findAddress(ctx, api, addr)
	}
	namespace, name = podNamed(namespace, name)
	pod, err := api.CoreV1().Pods(namespace).Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return connectionEnd{}, err
	}
	ns, err := api.CoreV1().Namespaces().Get(ctx, namespace, metav1.GetOptions{})
	if err != nil {
		return connectionEnd{}, err
	}
	return connectionEnd{policy.PeerOf(pod, ns.Labels), namespace + "/" + name}, nil
}

// findAddress returns the end with an address. That of a service is nobody's: policies look at the
// pod behind it.
func findAddress(ctx context.Context, api kubernetes.Interface, addr netip.Addr) (connectionEnd, error) {
	services, err := api.CoreV1().Services(metav1.NamespaceAll).List(ctx, metav1.ListOptions{})
	if err != nil {
		return connectionEnd{}, err
	}
	end := connectionEnd{Peer: policy.Peer{Addr: addr}, name: addr.String()}
	for i := range services.Items {
		s := &services.Items[i]
		if !slices.Contains(s.Spec.ClusterIPs, end.name) {
			continue
		}
		if s.Namespace != clusterdns.Namespace || s.Labels["k8s-app"] != clusterdns.Labels()["k8s-app"] {
			return end, fmt.Errorf("%s is the address of service %s/%s, and policies look at the pod behind it: name one", addr, s.Namespace, s.Name)
		}
		end.Peer = policy.Resolver{Namespace: s.Namespace, Labels: clusterdns.Labels(), Addr: addr}.Peer()
	}
	return end, nil
}

var protocolNumbers = map[string]uint8{"": unix.IPPROTO_TCP, "TCP": unix.IPPROTO_TCP, "UDP": unix.IPPROTO_UDP, "SCTP": unix.IPPROTO_SCTP}

// port parses 53, 53/udp, or the name of a container's port. "" is any port.
func (e connectionEnd) port(text string) (policy.Port, error) {
	number, protocol, _ := strings.Cut(text, "/")
	p := policy.Port{Protocol: protocolNumbers[strings.ToUpper(protocol)]}
	if p.Protocol == 0 {
		return p, fmt.Errorf("port %q: want tcp, udp or sctp behind the slash", text)
	}
	if text == "" {
		return p, nil
	}
	if n, err := strconv.ParseUint(number, 10, 16); err == nil && n > 0 {
		p.Number = uint16(n)
		return p, nil
	}
	if e.Pod != nil {
		for _, named := range e.Pod.Ports {
			if named.Name == number {
				return named.Port, nil
			}
		}
	}
	return p, fmt.Errorf("port %q: want a number, with /udp or /sctp if it is not TCP, or the name of a port of the pod", text)
}

// print writes the answer as text.
func (c *connection) print(w io.Writer) {
	verdict := "denied"
	if c.Allowed {
		verdict = "allowed"
	}
	if c.Family != "" {
		verdict += " by " + c.Family
	}
	fmt.Fprintf(w, "%s to %s: %s\n", c.From, c.To, verdict)
	for _, d := range c.Decisions {
		fmt.Fprintf(w, "  %s\n", d)
	}
	if c.Hint != "" {
		fmt.Fprintf(w, "  → %s\n", c.Hint)
	}
	if c.Other != nil {
		c.Other.print(w)
	}
}

func printConnection(w io.Writer, c *connection, format output) error {
	if format == asJSON {
		return writeJSON(w, c)
	}
	c.print(w)
	return nil
}
