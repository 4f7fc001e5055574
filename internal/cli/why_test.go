package cli

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestWhyFollowsTheEnvironmentUnlessAClusterIsSelected(t *testing.T) {
	t.Run("foreign", func(t *testing.T) { checkWhyFollowsTheEnvironment(t, "") })
	t.Run("another proa", func(t *testing.T) {
		checkWhyFollowsTheEnvironment(t, `{"name": "proa", "extension": {"data-dir": "/elsewhere"}}`)
	})
}

func checkWhyFollowsTheEnvironment(t *testing.T, extension string) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/version" {
			w.WriteHeader(http.StatusNotFound)
		}
		fmt.Fprint(w, `{"gitVersion": "v1.34.3"}`)
	}))
	defer server.Close()

	const config = `{"current-context": "staging", "clusters": [{"name": "c", "cluster": {"server": %q, "extensions": [%s]}}],
		"contexts": [{"name": "staging", "context": {"cluster": "c", "namespace": "shop"}}]}`
	file := filepath.Join(t.TempDir(), "config")
	if err := os.WriteFile(file, fmt.Appendf(nil, config, server.URL, extension), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("KUBECONFIG", file)
	t.Setenv("PROA_CLUSTER", "")

	empty := t.TempDir()
	for flags, want := range map[string]string{
		"": "shop/web not found", "-n other": "other/web not found",
		"--data-dir " + empty: "proa is not running in " + empty + ": start it with",
	} {
		root := newRoot(Servers{})
		root.SetErr(io.Discard)
		root.SetArgs(strings.Fields("why pod web " + flags))
		if err := root.ExecuteContext(t.Context()); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%q: got %v, want %s", flags, err, want)
		}
	}
}
