package join

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// responsive is a server that responds to every request with a status, after some time.
type responsive struct {
	status int
	after  time.Duration
}

func (a responsive) RoundTrip(*http.Request) (*http.Response, error) {
	time.Sleep(a.after)
	return &http.Response{StatusCode: a.status}, nil
}

func TestFailoverFromUnhealthyServer(t *testing.T) {
	for name, c := range map[string]struct {
		resp    responsive
		unready []string
		want    string
	}{
		"it is partitioned":        {responsive{status: 503}, []string{"a"}, "c"},
		"it hangs":                 {responsive{200, time.Minute}, []string{"a"}, "c"},
		"its disk is full":         {responsive{status: 507}, nil, "c"},
		"another one is down too":  {responsive{status: 503}, []string{"a", "c"}, "b"},
		"all are failing":          {responsive{status: 503}, []string{"a", "b", "c"}, "a"},
		"a webhook is failing":     {responsive{status: 500}, nil, "a"},
		"no request is its fault":  {responsive{status: 409}, []string{"a"}, "a"},
		"it is slow, but is ready": {responsive{200, time.Minute}, nil, "a"},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := openServers(t.TempDir(), "a")
			s.addrs = []string{"a", "b", "c"}
			go s.supervise(t.Context(), func(_ context.Context, addr string) error {
				if slices.Contains(c.unready, addr) {
					return errors.New("not ready")
				}
				return nil
			}, slog.New(slog.DiscardHandler))
			if _, err := s.observe(c.resp).RoundTrip(&http.Request{}); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
			if got := s.list()[0]; got != c.want {
				t.Errorf("%s: server %s is used, want %s", name, got, c.want)
			}
		})
	}
}

func TestClientsLeaveASilentServerImmediately(t *testing.T) {
	for name, c := range map[string]struct {
		current            string
		silent, responding []string
		closed             bool
		next               string
	}{
		"it is silent":             {"a", []string{"a"}, []string{"b"}, true, "b"},
		"another is silent":        {"a", []string{"b"}, []string{"a"}, false, "a"},
		"all are silent":           {"a", []string{"a", "b"}, nil, false, "a"},
		"the join URL may lead to": {"balancer", []string{"a"}, []string{"b"}, true, "balancer"},
		"an agent is silent":       {"balancer", nil, []string{"a", "b"}, false, "balancer"},
	} {
		s := openServers(t.TempDir(), "balancer")
		s.addrs = []string{"a", "b", "balancer"}
		s.prefer(c.current)
		conn, _ := net.Pipe()
		s.connections.Track(conn)

		s.avoid(c.silent, c.responding)
		closed := conn.SetDeadline(time.Time{}) != nil
		if next := s.list()[0]; closed != c.closed || next != c.next {
			t.Errorf("%s: closed %v, and %s is next; want %v and %s", name, closed, next, c.closed, c.next)
		}
	}
}
