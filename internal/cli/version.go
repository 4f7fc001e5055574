package cli

import (
	"fmt"
	"runtime"

	"github.com/spf13/cobra"

	"github.com/proa-project/proa/internal/config/version"
)

// versions are the fields of `proa version -o json`.
type versions struct {
	Version    string `json:"version"`
	Kubernetes string `json:"kubernetes"` // the Kubernetes API version that proa serves
	Go         string `json:"go"`
	Platform   string `json:"platform"`
}

func newVersion() *cobra.Command {
	var format output
	cmd := &cobra.Command{
		Use:         "version",
		Short:       "Print the proa and Kubernetes API versions",
		Example:     "  proa version -o json",
		Annotations: declare(reads, needsNothing),
		Args:        cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			v := versions{version.Proa, version.Kubernetes, runtime.Version(), runtime.GOOS + "/" + runtime.GOARCH}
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

func versionText() string { return version.Proa + " (Kubernetes " + version.Kubernetes + ")" }
