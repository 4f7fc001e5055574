package cli

import (
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/proa-project/proa/internal/driver"
)

// The client cannot link the commands, so driver.Commands repeats what it needs to know about them.
func TestDriverKnowsEveryCommand(t *testing.T) {
	root, _ := newCommands(Servers{})
	var visit func(cmd *cobra.Command, path []string)
	visit = func(cmd *cobra.Command, path []string) {
		if cmd.Hidden || len(path) > 0 && slices.Contains(append([]string{"list", "version", "kind"}, driver.HostCommands...), cmd.Name()) && cmd.Parent() == root {
			return
		}
		for _, child := range cmd.Commands() {
			for _, name := range append([]string{child.Name()}, child.Aliases...) {
				visit(child, append(slices.Clone(path), name))
			}
		}
		if effectOf(cmd) != "" {
			compareWithDriver(t, cmd, path)
		}
	}
	visit(root, nil)
}

func compareWithDriver(t *testing.T, cmd *cobra.Command, path []string) {
	known, ok := driver.Lookup(path)
	if !ok || known.Intent != intentOf(cmd) || known.OwnName != (ownNameFlag(cmd) != nil) {
		t.Errorf("%v: driver.Commands lacks it, or has another Intent or OwnName", path)
	}
	if strings.Contains(cmd.Use, "FILE") && known.ValueFlags == nil {
		t.Errorf("%v: the driver does not copy its file", path)
	}
	cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
		if known.ValueFlags != nil && f.NoOptDefVal == "" && (!slices.Contains(known.ValueFlags, f.Name) || f.Shorthand != "" && !slices.Contains(known.ValueFlags, f.Shorthand)) ||
			cmd.Name() == "up" && !f.Hidden && driver.UpFlags().Lookup(f.Name) == nil {
			t.Errorf("%v: the driver does not know --%s", path, f.Name)
		}
	})
}
