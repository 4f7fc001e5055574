package join

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptrace"
	"slices"
	"sync/atomic"
	"time"

	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/proa-project/proa/internal/sys/pace"
)

const (
	// slowResponse is the response time above which the node checks the API server's health. The node sends a heartbeat
	// every 10 s, so it detects a hung server and fails over long before the cluster marks the node as unreachable.
	slowResponse = 3 * time.Second
	// readyTimeout bounds a readiness check. It allows for a server without quorum, which takes 2 s to respond.
	readyTimeout = 3 * time.Second
	// checkPause is the minimum time between checks, so that nodes add little load when all servers are slow.
	checkPause = 5 * time.Second
)

// suspicion is the kind of failure that triggers a health check of the current server.
type suspicion int

const (
	failed   suspicion = iota // a request got a server error or a slow response
	diskFull                  // the server rejects writes, although it is ready
	outdated                  // the server's data predates a restore or recovery
)

var (
	errDiskFull = errors.New("its disk is full")
	errOutdated = errors.New("the server's data predates a restore or recovery")
)

// observe returns a transport that triggers a health check of the current server when its responses are slow or
// indicate a failure.
func (s *servers) observe(next http.RoundTripper) http.RoundTripper {
	return observedTransport{next, s}
}

type observedTransport struct {
	next    http.RoundTripper
	servers *servers
}

func (t observedTransport) WrappedRoundTripper() http.RoundTripper { return t.next }

func (t observedTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	slow := time.AfterFunc(slowResponse, func() { t.servers.report(failed) })
	defer slow.Stop()
	resp, err := t.next.RoundTrip(req.WithContext(t.servers.traceHandshake(req.Context())))
	if err != nil { // no health check is needed, because the next dial skips unreachable and foreign servers
		return nil, err
	}
	if err := t.servers.latest.admit(resp); err != nil {
		resp.Body.Close()
		t.servers.report(outdated)
		return nil, err
	}
	t.servers.epoch.note(resp)
	switch {
	case resp.StatusCode == http.StatusInsufficientStorage:
		t.servers.report(diskFull)
	case resp.StatusCode >= http.StatusInternalServerError:
		t.servers.report(failed)
	}
	return resp, nil
}

// dialedKey is the context key of an *atomic.Value, in which connect stores the address that it has reached.
type dialedKey struct{}

// traceHandshake returns a request context that moves a server to the end of the list if it accepts the connection but
// fails the TLS handshake. Its host may have been reinstalled, or its address reused.
func (s *servers) traceHandshake(ctx context.Context) context.Context {
	var dialed atomic.Value
	return httptrace.WithClientTrace(context.WithValue(ctx, dialedKey{}, &dialed), &httptrace.ClientTrace{
		TLSHandshakeDone: func(_ tls.ConnectionState, err error) {
			if addr, ok := dialed.Load().(string); ok && err != nil {
				s.demote(addr)
			}
		},
	})
}

func (s *servers) report(d suspicion) {
	select {
	case s.suspicions <- d:
	default:
	}
}

// supervise checks the current server after each reported failure, until ctx is cancelled. The ready callback returns an
// error if the server at addr cannot serve requests.
func (s *servers) supervise(ctx context.Context, ready func(ctx context.Context, addr string) error, log *slog.Logger) {
	for {
		select {
		case <-ctx.Done():
			return
		case d := <-s.suspicions:
			s.leaveIfFailing(ctx, d, ready, log)
		}
		select {
		case <-s.suspicions: // discard any health check request that arrived during the check
		default:
		}
		if !pace.Sleep(ctx, checkPause) {
			return
		}
	}
}

// leaveIfFailing switches to another ready server if the current server cannot serve, and closes the existing
// connections.
func (s *servers) leaveIfFailing(ctx context.Context, d suspicion, ready func(context.Context, string) error, log *slog.Logger) {
	addrs := s.list()
	if len(addrs) < 2 {
		return
	}
	cause := errDiskFull
	if d == outdated {
		cause = errOutdated
	}
	if d == failed {
		if cause = ready(ctx, addrs[0]); cause == nil {
			return
		}
	}
	// Try the least recently used server first. A server with a full disk still passes the readiness check, so the node
	// could otherwise flap between two such servers.
	for i := len(addrs) - 1; i > 0; i-- {
		if ready(ctx, addrs[i]) == nil {
			log.Warn("Changing to another server", "from", addrs[0], "to", addrs[i], "cause", cause)
			s.prefer(addrs[i])
			s.connections.CloseAll()
			return
		}
	}
}

// AvoidServers makes the clients leave the servers whose hosts have just fallen silent, if there are others that respond.
// All addresses are HOST:PORT, as the servers publish them.
func (m *Member) AvoidServers(silent, responding []string) { m.servers.avoid(silent, responding) }

func (s *servers) avoid(silent, responding []string) {
	addrs := s.list()
	if len(silent) == 0 || len(responding) == 0 || len(addrs) == 0 {
		return
	}
	for _, addr := range silent {
		s.demote(addr)
	}
	// The address in the join URL may lead to any server.
	if !slices.Contains(responding, addrs[0]) {
		s.connections.CloseAll()
	}
}

// ready returns an error unless /readyz succeeds on the server that config points to.
func ready(ctx context.Context, config *rest.Config) error {
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	client, err := kubernetes.NewForConfig(config)
	if err != nil {
		return err
	}
	return client.Discovery().RESTClient().Get().AbsPath("/readyz").MaxRetries(0).Do(ctx).Error()
}
