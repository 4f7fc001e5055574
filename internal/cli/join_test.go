package cli

import (
	"testing"

	"github.com/proa-project/proa/internal/config/settings"
)

func TestARejoiningServerAcceptsEverySavedFlag(t *testing.T) {
	for _, name := range []string{"join", "agent"} {
		cmd := parsedCommand(t, name)
		for _, f := range settings.All() {
			if settings.Saved.Has(f.Name) && cmd.Flag(f.Name) == nil {
				t.Errorf("proa %s drops the saved --%s", name, f.Name)
			}
		}
	}
}
