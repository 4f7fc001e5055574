package proxy

import (
	"context"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"time"
)

// resolveTimeout limits how long an unresponsive DNS resolver can delay startup.
const resolveTimeout = 2 * time.Second

// ResolveEndpoints returns the addresses of endpoints of the form [SCHEME://]HOST:PORT[/PATH], for Config.Etcd. It skips
// those that it cannot resolve, such as Unix sockets.
func ResolveEndpoints(ctx context.Context, endpoints []string) (all []netip.AddrPort) {
	ctx, cancel := context.WithTimeout(ctx, resolveTimeout)
	defer cancel()
	for _, endpoint := range endpoints {
		if _, rest, ok := strings.Cut(endpoint, "://"); ok {
			endpoint = rest
		}
		endpoint, _, _ = strings.Cut(endpoint, "/")
		host, text, _ := net.SplitHostPort(endpoint)
		port, err := strconv.ParseUint(text, 10, 16)
		if err != nil {
			continue
		}
		addrs, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
		for _, a := range addrs {
			all = append(all, netip.AddrPortFrom(a.Unmap(), uint16(port)))
		}
	}
	return all
}
