package stall

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlyAStalledServerEndsARequest(t *testing.T) {
	synctest.Test(t, testStalledServer)
}

func testStalledServer(t *testing.T) {
	const limit = 300 * time.Millisecond
	errStalled := errors.New("stalled")
	server := httptest.NewTestServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		for sent := 0; r.URL.Path != "/no-headers" && r.Context().Err() == nil; sent++ {
			_, _ = io.WriteString(w, "x")
			w.(http.Flusher).Flush()
			if r.URL.Path == "/no-body" {
				break
			}
			if r.URL.Path == "/slow" && sent == 40 {
				return
			}
			time.Sleep(limit / 30)
		}
		<-r.Context().Done()
	}))

	for path, c := range map[string]struct {
		total time.Duration
		want  error
	}{"/no-headers": {0, errStalled}, "/no-body": {0, errStalled}, "/slow": {0, nil}, "/endless": {limit, errStalled}} {
		client := http.Client{Transport: Transport{Next: server.Client().Transport, Limit: limit, Total: c.total, Cause: errStalled}}
		resp, err := client.Get("http://server" + path)
		if err == nil {
			_, err = io.ReadAll(resp.Body)
			_ = resp.Body.Close()
		}
		if !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", path, err, c.want)
		}
	}
}
