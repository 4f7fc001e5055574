package nodespec

import (
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// maxPorts limits the listeners that port mappings open. It admits the whole default range of node ports.
const maxPorts = 4096

// Port maps a port of the host to a port of a node.
type Port struct {
	Host netip.AddrPort
	Node uint16
	UDP  bool
}

var portSyntax = regexp.MustCompile(`^(.+:)?(\d+):(\d+)(?i:/(tcp|udp))?$`)

// ParsePort parses [ADDRESS:]HOSTPORT:NODEPORT[/udp]. The default address is 127.0.0.1.
func ParsePort(text string) (Port, error) {
	if m := portSyntax.FindStringSubmatch(text); m != nil {
		if m[1] == "" {
			m[1] = "127.0.0.1:"
		}
		host, hostErr := netip.ParseAddrPort(m[1] + m[2])
		node, nodeErr := strconv.ParseUint(m[3], 10, 16)
		if hostErr == nil && nodeErr == nil && host.Port() != 0 && node != 0 {
			return Port{Host: host, Node: uint16(node), UDP: strings.EqualFold(m[4], "udp")}, nil
		}
	}
	return Port{}, fmt.Errorf("%.80q is not a port mapping: write [ADDRESS:]HOSTPORT:NODEPORT[/udp] with ports from 1 to 65535, such as 8080:80", text)
}

// ParsePorts parses port mappings, which must not compete for a port of the host.
func ParsePorts(texts []string) (ports []Port, err error) {
	if len(texts) > maxPorts {
		return nil, fmt.Errorf("at most %d ports can be mapped", maxPorts)
	}
	for _, text := range texts {
		p, err := ParsePort(text)
		if err != nil {
			return nil, err
		}
		if slices.ContainsFunc(ports, p.conflicts) {
			return nil, fmt.Errorf("the host's port %d is mapped twice", p.Host.Port())
		}
		ports = append(ports, p)
	}
	return ports, nil
}

func (p Port) conflicts(other Port) bool {
	a, b := p.Host.Addr(), other.Host.Addr()
	return p.Host.Port() == other.Host.Port() && p.UDP == other.UDP && a.Is4() == b.Is4() && (a == b || a.IsUnspecified() || b.IsUnspecified())
}

func (p Port) String() string {
	if p.UDP {
		return fmt.Sprintf("%s:%d/udp", p.Host, p.Node)
	}
	return fmt.Sprintf("%s:%d", p.Host, p.Node)
}
