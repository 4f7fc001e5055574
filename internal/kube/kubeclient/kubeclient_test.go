package kubeclient

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
)

type failOnWarning struct{ t *testing.T }

func (f failOnWarning) HandleWarningHeaderWithContext(_ context.Context, _ int, _, text string) {
	f.t.Errorf("logged: %s", text)
}

// TestComponentsDoNotLogAPIWarnings lists a resource that is deprecated, as the deletion of a namespace does.
func TestComponentsDoNotLogAPIWarnings(t *testing.T) {
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Warning", `299 - "v1 Endpoints is deprecated"`)
		w.Header().Set("Content-Type", "application/json")
		_, _ = w.Write([]byte(`{"apiVersion": "v1", "kind": "EndpointsList"}`))
	}))
	defer api.Close()
	rest.SetDefaultWarningHandlerWithContext(failOnWarning{t})
	defer rest.SetDefaultWarningHandler(rest.WarningLogger{})

	clients, err := New(t.Context(), ControllerManager, &rest.Config{Host: api.URL}, nil)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := clients.Client.CoreV1().Endpoints("").List(t.Context(), metav1.ListOptions{}); err != nil {
		t.Fatal(err)
	}
}
