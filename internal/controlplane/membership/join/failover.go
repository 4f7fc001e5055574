package join

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"time"

	"k8s.io/client-go/kubernetes"
)

const (
	// slowResponse is the time without an answer after which the server is checked. The node's heartbeats make sure that there is
	// a request every 10 s, so it has another server long before it counts as lost.
	slowResponse = 3 * time.Second
	// readyTimeout bounds a check, which takes a server without a majority 2 s.
	readyTimeout = 3 * time.Second
	// checkPause is the least time between two checks, so that nodes add little to the load of servers that are all slow.
	checkPause = 5 * time.Second
)

// suspicion is a reason to check the server in use.
type suspicion int

const (
	failed   suspicion = iota // a request got an error of the server, or no answer in time
	diskFull                  // the server refuses writes, although it is ready
	outdated                  // the server is in an earlier incarnation
)

var (
	errDiskFull = errors.New("its disk is full")
	errOutdated = errors.New("it has the state from before a restore or recovery")
)

// observe returns a transport that reports to supervise when the server fails requests.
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
	resp, err := t.next.RoundTrip(req)
	if err != nil { // the connection is lost, and the next one goes to a server that accepts it
		return nil, err
	}
	if err := t.servers.latest.admit(resp); err != nil {
		resp.Body.Close()
		t.servers.report(outdated)
		return nil, err
	}
	switch {
	case resp.StatusCode == http.StatusInsufficientStorage:
		t.servers.report(diskFull)
	case resp.StatusCode >= http.StatusInternalServerError:
		t.servers.report(failed)
	}
	return resp, nil
}

func (s *servers) report(d suspicion) {
	select {
	case s.suspicions <- d:
	default:
	}
}

// supervise looks into doubts until ctx ends. ready returns an error if the server at an address can't serve.
func (s *servers) supervise(ctx context.Context, ready func(ctx context.Context, addr string) error, log *slog.Logger) {
	for {
		select {
		case <-ctx.Done():
			return
		case d := <-s.suspicions:
			s.leaveIfFailing(ctx, d, ready, log)
		}
		select {
		case <-s.suspicions: // it is about the server that was just checked
		default:
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(checkPause):
		}
	}
}

// leaveIfFailing closes the connections to a server that can't serve if another one can, and makes that one the first.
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
	// From the last one, which was used least recently: two servers with full disks must not take turns.
	for i := len(addrs) - 1; i > 0; i-- {
		if ready(ctx, addrs[i]) == nil {
			log.Warn("Changing to another server", "from", addrs[0], "to", addrs[i], "cause", cause)
			s.prefer(addrs[i])
			s.connections.CloseAll()
			return
		}
	}
}

// ready returns an error unless the server at an address answers /readyz with success.
func ready(ctx context.Context, addr string, ca []byte) error {
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	client, err := kubernetes.NewForConfig(ServerConfig("https://"+addr, ca))
	if err != nil {
		return err
	}
	return client.Discovery().RESTClient().Get().AbsPath("/readyz").MaxRetries(0).Do(ctx).Error()
}
