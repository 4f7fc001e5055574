package dns

import (
	"maps"
	"math/rand/v2"
	"net/netip"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/sync/semaphore"

	"github.com/proa-project/proa/internal/kube/corefile"
)

// resolvConfPeriod is how often resolv.conf is checked for changes.
const resolvConfPeriod = 2 * time.Second

// upstreams holds what all forwarders share, such as the resolvers in the node's resolv.conf.
type upstreams struct {
	path  string       // path of resolv.conf; nameservers on loopback addresses are allowed
	own   []netip.Addr // this server's own addresses, skipped to avoid forwarding loops
	slots *semaphore.Weighted

	mu      sync.Mutex
	checked time.Time
	changed time.Time
	servers []corefile.Server
}

// get returns the servers, after reading the file again if it has changed.
func (u *upstreams) get(now time.Time) []corefile.Server {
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
		u.changed, u.servers = info.ModTime(), readServers(u.path)
	}
	return u.servers
}

func readServers(path string) (servers []corefile.Server) {
	config, err := dns.ClientConfigFromFile(path)
	if err != nil {
		return nil
	}
	for _, s := range config.Servers {
		addr, err := netip.ParseAddr(s)
		if err == nil {
			servers = append(servers, corefile.Server{Addr: netip.AddrPortFrom(addr, Port)})
		}
	}
	return servers
}

// expand returns a new list in which the node's resolvers replace corefile.ResolvConf, without this server itself.
func (u *upstreams) expand(configured []corefile.Server, now time.Time) (servers []corefile.Server) {
	for _, s := range configured {
		if s == corefile.ResolvConf {
			servers = append(servers, u.get(now)...)
		} else {
			servers = append(servers, s)
		}
	}
	return slices.DeleteFunc(servers, func(s corefile.Server) bool { return s.Addr.Port() == Port && slices.Contains(u.own, s.Addr.Addr()) })
}

const (
	// lastGood is the policy that stays with a server until it fails to respond.
	lastGood = "last good"
	// downPeriod is how long the other policies try a failed server last.
	downPeriod = 10 * time.Second
)

// serverOrder decides in which order a forwarder tries its servers.
type serverOrder struct {
	policy string

	mu       sync.Mutex
	turn     int
	failures map[corefile.Server]time.Time
}

// arrange returns the servers by policy, with those that have failed last. It may modify its argument.
func (o *serverOrder) arrange(servers []corefile.Server, now time.Time) []corefile.Server {
	o.mu.Lock()
	defer o.mu.Unlock()
	switch o.policy {
	case "random":
		rand.Shuffle(len(servers), func(i, j int) { servers[i], servers[j] = servers[j], servers[i] })
	case "round_robin":
		o.turn = (o.turn + 1) % max(1, len(servers))
		servers = slices.Concat(servers[o.turn:], servers[:o.turn])
	}
	maps.DeleteFunc(o.failures, func(s corefile.Server, at time.Time) bool {
		return !slices.Contains(servers, s) || o.policy != lastGood && now.Sub(at) > downPeriod
	})
	slices.SortStableFunc(servers, func(a, b corefile.Server) int { return o.failures[a].Compare(o.failures[b]) })
	return servers
}

func (o *serverOrder) failed(server corefile.Server, now time.Time) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.failures == nil {
		o.failures = map[corefile.Server]time.Time{}
	}
	o.failures[server] = now
}
