package lifecycle

import (
	"os"
	"slices"
	"testing"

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
