package dns

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"syscall"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/net/netutil"
	"golang.org/x/sync/errgroup"
	discovery "k8s.io/api/discovery/v1"

	"github.com/proa-project/proa/internal/kube/corefile"
	"github.com/proa-project/proa/internal/sys/pace"
)

const (
	// Port is the standard DNS port.
	Port = 53
	// ListenPort is the port behind the DNS Service's DNAT. A socket at port 53 of any address would keep other
	// servers, such as dnsmasq, from binding 0.0.0.0:53.
	ListenPort = 10253
)

const (
	// connectionGrace is how long a stopping server still reads from the TCP connections that it has accepted.
	connectionGrace = 250 * time.Millisecond
	// queryGrace is how long a stopping server waits for the queries in progress.
	queryGrace = time.Second
	// formerPortPeriod is the interval at which the server checks whether a former port is still in use.
	formerPortPeriod = time.Second
)

// Sockets provides sockets that outlive the process.
type Sockets interface {
	// Listen returns copies of the sockets at an address, and binds them if necessary.
	Listen(netip.AddrPort) (*net.UDPConn, net.Listener, error)
	// Addrs returns the addresses that are bound, including those of other users.
	Addrs() []netip.AddrPort
	Release(netip.AddrPort)
}

// sockets is a UDP socket and a TCP listener on the same address and port.
type sockets struct {
	udp *net.UDPConn
	tcp net.Listener
}

func (s sockets) addr() netip.AddrPort { return s.udp.LocalAddr().(*net.UDPAddr).AddrPort() }

func (s sockets) close() {
	_ = s.udp.Close()
	_ = s.tcp.Close()
}

// boundAt returns the ports that are bound at one of the addresses.
func boundAt(from Sockets, addrs ...netip.Addr) []netip.AddrPort {
	return slices.DeleteFunc(from.Addrs(), func(at netip.AddrPort) bool { return !slices.Contains(addrs, at.Addr()) })
}

// listen binds the first port that is free. Any port works, because pods reach the server through the Service's DNAT.
// A CNI plugin, however, may apply NetworkPolicies after the DNAT, and policies allow port 53.
func listen(from Sockets, addr netip.Addr, foreignPods bool) (l sockets, err error) {
	var bound []uint16
	for _, at := range boundAt(from, addr) {
		bound = append(bound, at.Port())
	}
	ports := append([]uint16{ListenPort}, bound...)
	if foreignPods {
		ports = slices.Concat(bound, []uint16{Port, ListenPort})
	}

	// Try several ephemeral ports, because the one chosen for UDP may be in use for TCP.
	for _, port := range append(ports, make([]uint16, 10)...) {
		if l.udp, l.tcp, err = from.Listen(netip.AddrPortFrom(addr, port)); !errors.Is(err, syscall.EADDRINUSE) {
			break
		}
	}
	return l, err
}

// serveOn answers queries until ctx is canceled, and closes l. Queries that it has not read stay in the sockets, for
// the next process.
func (s *Server) serveOn(ctx context.Context, l sockets) error {
	defer l.close()
	g, ctx := errgroup.WithContext(ctx)
	handler := dns.HandlerFunc(func(w dns.ResponseWriter, q *dns.Msg) { s.serve(ctx, w, q) })
	g.Go(func() error {
		return runServer(ctx, &dns.Server{PacketConn: s.newInlineConn(ctx, l.udp), Handler: handler})
	})
	g.Go(func() error {
		return runServer(ctx, &dns.Server{Listener: netutil.LimitListener(l.tcp, maxConnections), Handler: handler})
	})
	return g.Wait()
}

func runServer(ctx context.Context, server *dns.Server) error {
	started, ended := make(chan struct{}), make(chan error, 1)
	server.NotifyStartedFunc = func() { close(started) }
	go func() { ended <- server.ActivateAndServe() }()
	for _, next := range []<-chan struct{}{started, ctx.Done()} {
		select {
		case err := <-ended:
			return err
		case <-next:
		}
	}

	// A shutdown would close a connection whose query has not arrived yet.
	if server.Listener != nil {
		_ = server.Listener.Close()
		select {
		case err := <-ended:
			if errors.Is(err, net.ErrClosed) {
				return nil
			}
			return err
		case <-time.After(connectionGrace):
		}
	}
	bounded, cancel := context.WithTimeout(context.WithoutCancel(ctx), queryGrace)
	defer cancel()
	_ = server.ShutdownContext(bounded) // the clients of slower queries retry
	return nil
}

// serveFormer serves a port that an earlier process has announced, and releases it once the DNS Service has moved on.
func (s *Server) serveFormer(ctx context.Context, from Sockets, at netip.AddrPort) (err error) {
	var l sockets
	if l.udp, l.tcp, err = from.Listen(at); err != nil {
		return err
	}
	serving, stop := context.WithCancel(ctx)
	defer stop()
	go func() {
		// The second check gives the service proxy time to follow the EndpointSlices.
		for unused := 0; unused < 2; {
			if !pace.Sleep(serving, formerPortPeriod) {
				return
			}
			unused++
			if s.isEndpoint(at) {
				unused = 0
			}
		}
		from.Release(at)
		stop()
	}()
	return s.serveOn(serving, l)
}

// isEndpoint reports whether the DNS Service has an endpoint.
func (s *Server) isEndpoint(at netip.AddrPort) bool {
	return slices.ContainsFunc(s.zone.Catalog.SlicesAt(at.Addr()), func(slice *discovery.EndpointSlice) bool {
		hasPort := slices.ContainsFunc(portsOf(slice), func(p hostPort) bool { return p.number == at.Port() })
		return hasPort && slice.Namespace == corefile.Namespace && serviceOf(slice) == corefile.Service
	})
}
