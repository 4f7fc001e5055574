package cli

import (
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/proa-project/proa/internal/config"
	"github.com/proa-project/proa/internal/config/settings"
)

func TestARejoiningServerAcceptsEverySavedFlag(t *testing.T) {
	var server cobra.Command
	serverFlags(&server, &config.Config{})
	for _, name := range []string{"join", "agent"} {
		cmd := parsedCommand(t, name)
		server.Flags().VisitAll(func(f *pflag.Flag) {
			if settings.IsSaved(f.Name) && cmd.Flag(f.Name) == nil {
				t.Errorf("proa %s drops the saved --%s", name, f.Name)
			}
		})
	}
}
