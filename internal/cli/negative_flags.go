package cli

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// rejectNegativeFlags makes every command below parent fail if a number or a duration is negative. No flag gives such a
// value a meaning.
func rejectNegativeFlags(parent *cobra.Command) {
	for _, cmd := range parent.Commands() {
		rejectNegativeFlags(cmd)
		if run := cmd.RunE; run != nil {
			cmd.RunE = func(cmd *cobra.Command, args []string) error {
				if err := checkNotNegative(cmd.Flags()); err != nil {
					return err
				}
				return run(cmd, args)
			}
		}
	}
}

func checkNotNegative(flags *pflag.FlagSet) (err error) {
	flags.Visit(func(f *pflag.Flag) {
		if kind := f.Value.Type(); (kind == "duration" || strings.HasPrefix(kind, "int")) && strings.HasPrefix(f.Value.String(), "-") {
			err = fmt.Errorf("--%s %s: must not be negative", f.Name, f.Value)
		}
	})
	return err
}
