package control

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// ExposedPort is a port that other hosts can reach, unless it has a Firewall.
type ExposedPort struct {
	Address  netip.Addr `json:"address,omitzero"` // the zero value means all addresses of the host
	Port     uint16     `json:"port"`
	Protocol string     `json:"protocol"` // TCP, UDP or SCTP
	Purpose  string     `json:"purpose"`
	// Firewall names the host's firewall if that closes the port to all other hosts, and Remedy has the commands that
	// open it, joined by " && ", if any would.
	Firewall string `json:"firewall,omitempty"`
	Remedy   string `json:"remedy,omitempty"`
	// Reason is a clause that names the responsible rule or setting. Without a Firewall, that rule may block some clients.
	Reason string `json:"reason,omitempty"`
}

// String returns ADDRESS:PORT/PROTOCOL, with * for all addresses.
func (p ExposedPort) String() string {
	if !p.Address.IsValid() {
		return fmt.Sprintf("*:%d/%s", p.Port, p.Protocol)
	}
	return fmt.Sprintf("%s/%s", netip.AddrPortFrom(p.Address, p.Port), p.Protocol)
}

// SortExposed returns the ports in order, without those on loopback. Of equal ports, the first one's purpose is kept.
func SortExposed(ports []ExposedPort) (sorted []ExposedPort) {
	for _, p := range ports {
		if p.Address.IsUnspecified() {
			p.Address = netip.Addr{}
		}
		if !p.Address.IsLoopback() {
			sorted = append(sorted, p)
		}
	}

	compare := func(a, b ExposedPort) int {
		return cmp.Or(cmp.Compare(a.Port, b.Port), cmp.Compare(a.Protocol, b.Protocol), a.Address.Compare(b.Address))
	}
	slices.SortStableFunc(sorted, compare)
	for i := len(sorted) - 1; i > 0; i-- { // only the socket of a port mapping has its Firewall
		if first, p := &sorted[i-1], sorted[i]; compare(*first, p) == 0 && first.Purpose == mappingPurpose {
			first.Firewall, first.Remedy, first.Reason = p.Firewall, p.Remedy, p.Reason
		}
	}
	return slices.CompactFunc(sorted, func(a, b ExposedPort) bool { return compare(a, b) == 0 })
}

const mappingPurpose = "port mapping"

// MappedPorts returns the entries of Status.Published that other hosts can reach.
func MappedPorts(published []string) (ports []ExposedPort) {
	for _, text := range published {
		address, protocol, _ := strings.Cut(text, "/")
		if at, err := netip.ParseAddrPort(address); err == nil {
			ports = append(ports, ExposedPort{Address: at.Addr(), Port: at.Port(), Protocol: strings.ToUpper(protocol), Purpose: mappingPurpose})
		}
	}
	return SortExposed(ports)
}
