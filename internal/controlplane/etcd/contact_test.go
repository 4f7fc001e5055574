package etcd

import (
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestOnlyAcceptedStreamsAreCounted(t *testing.T) {
	for status, want := range map[int]int64{http.StatusOK: 1, http.StatusNotFound: 0, http.StatusPreconditionFailed: 0} {
		var inbound streams
		check := func(when string, want int64) {
			t.Helper()
			_, known := inbound.conns.Load(appendStream("1"))
			if got := inbound.open.Load(); got != want || known != (want == 1) {
				t.Errorf("%s status %d: %d streams are open (connection known: %t), want %d", when, status, got, known, want)
			}
		}

		handler := inbound.count(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			check("before", 0)
			w.WriteHeader(status)
			w.(http.Flusher).Flush()
			check("after", want)
		}))
		handler.ServeHTTP(httptest.NewRecorder(), httptest.NewRequestWithContext(t.Context(), http.MethodGet, appendStream("1"), http.NoBody))
		check("after the request with", 0)
	}
}
