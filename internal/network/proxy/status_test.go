package proxy

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

func TestHealthOfTheProxy(t *testing.T) {
	long := time.Now().Add(-2 * unhealthyAfter)
	for name, test := range map[string]struct {
		prepare  func(*applied)
		eligible bool
		want     int
	}{
		"up to date":                {func(*applied) {}, true, http.StatusOK},
		"a node that is removed":    {func(*applied) {}, false, http.StatusServiceUnavailable},
		"one failure":               {func(a *applied) { a.set(errors.New("busy")) }, true, http.StatusOK},
		"failures for long":         {func(a *applied) { a.failing.Store(&long); a.set(errors.New("busy")) }, true, http.StatusServiceUnavailable},
		"success after the failure": {func(a *applied) { a.failing.Store(&long); a.set(nil) }, true, http.StatusOK},
	} {
		t.Run(name, func(t *testing.T) {
			p := &Proxy{}
			test.prepare(&p.applied)
			w := httptest.NewRecorder()
			p.writeHealth(w, test.eligible)
			if w.Code != test.want || !strings.Contains(w.Body.String(), `"lastUpdated"`) {
				t.Errorf("got %d %s, want %d", w.Code, w.Body, test.want)
			}
		})
	}
}
