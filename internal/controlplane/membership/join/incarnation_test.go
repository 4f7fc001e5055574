package join

import (
	"net/http"
	"testing"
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
		{IncarnationHeader(0), true}, {IncarnationHeader(7), true}, {IncarnationHeader(0), false},
		{nil, true}, // an older release
		{IncarnationHeader(7), true}, {IncarnationHeader(9), true}, {IncarnationHeader(7), false},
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
