package cli

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/proa-project/proa/internal/config/version"
)

func newVersion() *cobra.Command {
	var format output
	cmd := &cobra.Command{
		Use:         "version",
		Short:       "Print the proa and Kubernetes API versions",
		Example:     "  proa version -o json",
		Annotations: declare(reads, needsNothing),
		Args:        cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			v := version.Current()
			if format == asJSON {
				return writeJSON(cmd.OutOrStdout(), v)
			}
			_, err := fmt.Fprintln(cmd.OutOrStdout(), "proa version", versionText())
			return err
		},
	}
	outputFlag(cmd, &format)
	return cmd
}

func versionText() string { return version.Current().String() }
