package lifecycle

import (
	"encoding/json"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/proa-project/proa/internal/cluster/state/control"
	"github.com/proa-project/proa/internal/config"
	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/config/persist"
	"github.com/proa-project/proa/internal/config/settings"
)

const admissionFlag = "admission-control-config-file"

// resetElsewhere returns a server that was started with an admission file, which another server has reset since.
func resetElsewhere(t *testing.T) (layout.Layout, *managedServer) {
	t.Helper()
	l := layout.Layout{Data: t.TempDir(), Run: t.TempDir()}
	if err := os.Mkdir(l.Node(), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := persist.Save(persist.OverridesPath(l), settings.Values{admissionFlag: nil}); err != nil {
		t.Fatal(err)
	}

	command := persist.Command{Name: "server", Flags: settings.Values{admissionFlag: {"/admission.yaml"}, "max-pods": {"50"}}}
	process := serverProcess{args: command.Arguments(l)}
	command.Flags = persist.WithOverrides(l, command.Flags)
	return l, &managedServer{serverProcess: process, command: command}
}

func TestResetDropsAFileThatTheClusterNoLongerUses(t *testing.T) {
	l, server := resetElsewhere(t)
	if changes := server.changesFor(config.Config{Layout: l}, server.command); len(changes) > 0 {
		t.Errorf("`proa up` restarts the server for %s, want no restart", changes)
	}

	reset := config.Config{Layout: l, Requested: settings.Values{admissionFlag: nil}}
	if changes := server.changesFor(reset, server.command); !changes.Has(admissionFlag) {
		t.Errorf("`proa up --reset=NAME` restarts the server for %q, want a restart without --%s", changes, admissionFlag)
	}
}

func TestRecoveryOmitsAFlagThatAnotherServerHasReset(t *testing.T) {
	l, server := resetElsewhere(t)
	want := []string{"server", "--data-dir", l.Data, "--max-pods=50"}
	if got := withClusterSettings(l, server.args); !slices.Equal(got, want) {
		t.Errorf("the arguments are %q, want %q", got, want)
	}
}

func TestUpRestartsAServerWhoseAddonsNoLongerMatchItsFlag(t *testing.T) {
	for _, c := range []struct {
		flag                string
		installed, restarts bool
	}{{"ingress", true, false}, {"ingress", false, true}, {"none", true, true}, {"none", false, false}} {
		l := layout.Layout{Data: t.TempDir(), Run: t.TempDir()}
		if err := os.Mkdir(l.Addons(), 0o700); err != nil {
			t.Fatal(err)
		}
		if c.installed {
			if err := os.WriteFile(filepath.Join(l.Data, layout.BuiltinAddon), nil, 0o600); err != nil {
				t.Fatal(err)
			}
		}

		command := persist.Command{Name: "server", Flags: settings.Values{"addons": {c.flag}}}
		server := &managedServer{serverProcess: serverProcess{args: command.Arguments(l)}, command: command}
		if changes := server.changesFor(config.Config{Layout: l, Requested: command.Flags}, command); changes.Has("addons") != c.restarts {
			t.Errorf("%+v: `proa up --addons` restarts the server for %q", c, changes)
		}
		if changes := server.changesFor(config.Config{Layout: l}, command); len(changes) > 0 {
			t.Errorf("%+v: `proa up` restarts the server for %s, want no restart", c, changes)
		}
	}
}

func TestOnlyAStartedServerCanLoseItsKubeconfig(t *testing.T) {
	for name, c := range map[string]struct {
		status       control.Status
		exists, lost bool
	}{
		"lost":     {status: control.Status{Ready: true, Kubeconfig: "k"}, lost: true},
		"present":  {status: control.Status{Ready: true, Kubeconfig: "k"}, exists: true},
		"starting": {status: control.Status{Kubeconfig: "k"}},
		"agent":    {status: control.Status{Ready: true}},
	} {
		l := layout.Layout{Data: t.TempDir(), Run: t.TempDir()}
		if c.exists {
			if err := os.WriteFile(l.Kubeconfig(), nil, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		listener, err := net.Listen("unix", l.Control())
		if err != nil {
			t.Fatal(err)
		}
		respond := func(w http.ResponseWriter, _ *http.Request) { _ = json.NewEncoder(w).Encode(c.status) }
		server := &http.Server{Handler: http.HandlerFunc(respond), ReadHeaderTimeout: time.Minute}
		go func() { _ = server.Serve(listener) }()
		t.Cleanup(func() { server.Close() })

		if got := lostKubeconfig(t.Context(), l); got != c.lost {
			t.Errorf("%s: lostKubeconfig = %v, want %v", name, got, c.lost)
		}
	}
}
