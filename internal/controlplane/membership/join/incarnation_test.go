package join

import (
	"context"
	"net/http"
	"testing"
	"testing/synctest"
	"time"
)

// respondsWith is a server that sends a header.
type respondsWith http.Header

func (h respondsWith) RoundTrip(*http.Request) (*http.Response, error) {
	return &http.Response{StatusCode: http.StatusOK, Header: http.Header(h), Body: http.NoBody}, nil
}

func TestANodeNeverReturnsToAnEarlierIncarnation(t *testing.T) {
	dir := t.TempDir()
	for i, step := range []struct {
		header   http.Header
		admitted bool
	}{
		{ServerHeader(0, 0), true}, {ServerHeader(7, 0), true}, {ServerHeader(0, 0), false},
		{nil, true}, // a response without the header
		{ServerHeader(7, 0), true}, {ServerHeader(9, 0), true}, {ServerHeader(7, 0), false},
	} {
		s := openServers(dir, "a:1") // as after a restart
		resp, err := s.observe(respondsWith(step.header)).RoundTrip(&http.Request{})
		if err == nil {
			resp.Body.Close()
		}
		if leaves := len(s.suspicions) > 0; (err == nil) != step.admitted || leaves == step.admitted {
			t.Errorf("step %d: %v; looks for another server: %v", i, err, leaves)
		}
	}
}

func TestOnlyAProcessThatHasSeenTheEarlierStateAwaitsARestore(t *testing.T) {
	for _, test := range []struct {
		incarnations []int64
		want         bool
	}{
		{[]int64{0, 0}, false}, {[]int64{7, 7}, false}, {[]int64{7, 0, 7}, false},
		{[]int64{0, 7}, true}, {[]int64{7, 9, 11}, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			m := &Member{servers: openServers(t.TempDir(), "a:1")}
			for _, n := range test.incarnations {
				if resp, err := m.servers.observe(respondsWith(ServerHeader(n, 0))).RoundTrip(&http.Request{}); err == nil {
					_ = resp.Body.Close() // it has no body
				}
			}

			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			if got := m.AwaitRestore(ctx); got != test.want {
				t.Errorf("after the incarnations %v: got %t, want %t", test.incarnations, got, test.want)
			}
		})
	}
}

func TestANodeRestartsOnlyOnceTheRestoredClusterAcceptsIt(t *testing.T) {
	l := openLatestIncarnation(t.TempDir() + "/incarnation")
	for i, step := range []struct {
		incarnation int64
		status      int
		restarts    bool
	}{{1, http.StatusOK, false}, {2, http.StatusUnauthorized, false}, {2, http.StatusOK, true}} {
		err := l.admit(&http.Response{StatusCode: step.status, Header: ServerHeader(step.incarnation, 0)})
		if got := len(l.replaced) > 0; err != nil || got != step.restarts {
			t.Errorf("step %d: restarts is %t, want %t; error: %v", i, got, step.restarts, err)
		}
	}
}
