package apiserver

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/apiserver/pkg/authentication/user"
	"k8s.io/apiserver/pkg/endpoints/request"
)

func TestRejectUnderMemoryPressure(t *testing.T) {
	served := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusOK) })
	longRunning := func(_ *http.Request, info *request.RequestInfo) bool { return info.Verb == "watch" }
	short := true
	scheme := runtime.NewScheme()
	metav1.AddToGroupVersion(scheme, schema.GroupVersion{Version: "v1"})
	h := rejectInShortage(served, func() bool { return short }, longRunning, serializer.NewCodecFactory(scheme))
	for _, test := range []struct {
		name, verb string
		short      bool
		want       int
	}{
		{"jane", "watch", true, http.StatusTooManyRequests},
		{"system:serviceaccount:default:operator", "watch", true, http.StatusTooManyRequests},
		{"system:node:n1", "watch", true, http.StatusOK},
		{"jane", "get", true, http.StatusOK},
		{"jane", "watch", false, http.StatusOK},
	} {
		short = test.short
		ctx := request.WithUser(t.Context(), &user.DefaultInfo{Name: test.name})
		ctx = request.WithRequestInfo(ctx, &request.RequestInfo{Verb: test.verb, APIVersion: "v1"})
		resp := httptest.NewRecorder()
		h.ServeHTTP(resp, httptest.NewRequestWithContext(ctx, http.MethodGet, "/api/v1/pods", nil))
		if resp.Code != test.want {
			t.Errorf("%+v: status %d", test, resp.Code)
		}
		if resp.Code != http.StatusOK && !strings.Contains(resp.Body.String(), "low on memory") {
			t.Errorf("the response does not include the reason: %s", resp.Body)
		}
	}
}
