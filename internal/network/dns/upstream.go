package dns

import (
	"net/netip"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/miekg/dns"
)

// resolvConfPeriod is how often resolv.conf is checked for changes.
const resolvConfPeriod = 2 * time.Second

// upstreams are the resolvers in the node's resolv.conf.
type upstreams struct {
	path     string       // path of resolv.conf; nameservers on loopback addresses are allowed
	excluded []netip.Addr // this server's own addresses, skipped to avoid forwarding loops

	mu      sync.Mutex
	checked time.Time
	changed time.Time
	servers []netip.AddrPort
}

// get returns the servers, after reading the file again if it has changed.
func (u *upstreams) get(now time.Time) []netip.AddrPort {
	u.mu.Lock()
	defer u.mu.Unlock()
	if now.Sub(u.checked) < resolvConfPeriod {
		return u.servers
	}
	u.checked = now
	info, err := os.Stat(u.path)
	if err != nil {
		u.servers, u.changed = nil, time.Time{}
		return nil
	}
	if !info.ModTime().Equal(u.changed) {
		u.changed, u.servers = info.ModTime(), readServers(u.path, u.excluded)
	}
	return u.servers
}

func readServers(path string, own []netip.Addr) (servers []netip.AddrPort) {
	config, err := dns.ClientConfigFromFile(path)
	if err != nil {
		return nil
	}
	for _, s := range config.Servers {
		addr, err := netip.ParseAddr(s)
		if err == nil && !slices.Contains(own, addr) {
			servers = append(servers, netip.AddrPortFrom(addr, 53))
		}
	}
	return servers
}

// failed moves an unresponsive server to the end of the list.
func (u *upstreams) failed(server netip.AddrPort) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if len(u.servers) > 1 && u.servers[0] == server {
		u.servers = append(slices.Clone(u.servers[1:]), server)
	}
}
