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
		{ServerHeader(0, 0), true}, {ServerHeader(7, 0), true}, {ServerHeader(0, 0), false},
		{nil, true}, // an older release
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
