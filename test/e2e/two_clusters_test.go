package e2e

import (
	"testing"

	"github.com/proa-project/proa/test/lib/fixture"
)

func TestEveryCommandHasATrial(t *testing.T) {
	if missing := fixture.CommandsWithoutTrial(); len(missing) > 0 {
		t.Errorf("the trials of test/lib/fixture have no row for the commands %q", missing)
	}
}

// These commands read, change and stop a cluster. The suite scenarios tries all commands.
func TestCommandsActOnOneOfTwoClusters(t *testing.T) {
	fixture.TryOnTwoClusters(t, "status", "image rm", "down")
}
