package dns

import (
	"net/netip"
	"slices"
	"strings"
)

// kind classifies a name under the cluster domain.
type kind int

const (
	unknownName      kind = iota
	emptyNonTerminal      // svc, pod or dns: a name that exists but has no records (RFC 8020)
	versionName           // dns-version
	serverName            // ns.dns
	namespaceName         // NS.svc, NS.pod
	serviceName           // SVC.NS.svc
	portName              // _PORT._PROTO.SVC.NS.svc
	endpointName          // HOST.SVC.NS.svc
	podName               // A-B-C-D.NS.pod
)

// name is a parsed query name.
type name struct {
	kind                                      kind
	namespace, service, endpoint, port, proto string
	addr                                      netip.Addr // set for podName
}

// parse reads the labels below the cluster's domain, which must be in lower case.
func parse(labels []string) name {
	n := len(labels)
	if n == 0 {
		return name{kind: emptyNonTerminal}
	}
	switch labels[n-1] {
	case "svc":
		return parseService(labels[:n-1])
	case "pod":
		return parsePod(labels[:n-1])
	case "dns-version":
		if n == 1 {
			return name{kind: versionName}
		}
	case "dns":
		if n == 1 {
			return name{kind: emptyNonTerminal}
		}
		if n == 2 && labels[0] == "ns" {
			return name{kind: serverName}
		}
	}
	return name{}
}

func parseService(labels []string) name {
	switch n := len(labels); n {
	case 0:
		return name{kind: emptyNonTerminal}
	case 1:
		return name{kind: namespaceName, namespace: labels[0]}
	case 2:
		return name{kind: serviceName, namespace: labels[1], service: labels[0]}
	case 3:
		if strings.HasPrefix(labels[0], "_") { // _tcp.SVC.NS.svc has no records of its own
			return name{}
		}
		return name{kind: endpointName, namespace: labels[2], service: labels[1], endpoint: labels[0]}
	case 4:
		// As in CoreDNS, the underscore prefixes are optional, and a bare "_" matches any port or protocol.
		port, proto := strings.TrimPrefix(labels[0], "_"), strings.TrimPrefix(labels[1], "_")
		return name{kind: portName, namespace: labels[3], service: labels[2], port: port, proto: proto}
	}
	return name{}
}

func parsePod(labels []string) name {
	switch n := len(labels); n {
	case 0:
		return name{kind: emptyNonTerminal}
	case 1:
		return name{kind: namespaceName, namespace: labels[0]}
	case 2, 3, 4: // ADDRESS.NAMESPACE; as in CoreDNS, up to two extra leading labels are ignored
		if a, ok := parseAddressLabel(labels[n-2]); ok {
			return name{kind: podName, namespace: labels[n-1], addr: a}
		}
	}
	return name{}
}

// parseAddressLabel parses an address whose dots or colons are written as dashes.
func parseAddressLabel(label string) (netip.Addr, bool) {
	if strings.Trim(label, "0123456789abcdef-") != "" {
		// Reject other characters here, because ParseAddr would accept an IPv6 zone suffix such as "%eth0".
		return netip.Addr{}, false
	}
	if a, err := netip.ParseAddr(strings.ReplaceAll(label, "-", ".")); err == nil {
		return a, true
	}
	a, err := netip.ParseAddr(strings.ReplaceAll(label, "-", ":"))
	return a, err == nil
}

// addressLabel encodes an IP address as a single DNS label, such as 10-42-0-7.
func addressLabel(a netip.Addr) string {
	if a.Is4() {
		return strings.ReplaceAll(a.String(), ".", "-")
	}
	label := strings.ReplaceAll(a.String(), ":", "-")
	if strings.HasSuffix(label, "-") { // a hostname must not end in a dash
		label += "0"
	}
	return label
}

// parseReverseName parses a full name below in-addr.arpa or ip6.arpa.
func parseReverseName(labels []string) (netip.Addr, bool) {
	n := len(labels)
	if n < 2 || labels[n-1] != "arpa" {
		return netip.Addr{}, false
	}
	parts := labels[:n-2]
	var text strings.Builder
	switch {
	case labels[n-2] == "in-addr" && len(parts) == 4:
		for i := 3; i >= 0; i-- {
			text.WriteString(parts[i])
			if i > 0 {
				text.WriteByte('.')
			}
		}
	case labels[n-2] == "ip6" && len(parts) == 32:
		for i := 31; i >= 0; i-- {
			text.WriteString(parts[i])
			if i%4 == 0 && i > 0 {
				text.WriteByte(':')
			}
		}
	}
	a, err := netip.ParseAddr(text.String())
	if err != nil {
		return netip.Addr{}, false
	}
	// DNS labels can contain arbitrary bytes, so reject names that are not in canonical reverse-lookup form.
	if a.Is4() != (len(parts) == 4) || a.Zone() != "" || a.Is6() && slices.ContainsFunc(parts, func(p string) bool { return len(p) != 1 || p == ":" }) {
		return netip.Addr{}, false
	}
	return a, true
}
