package cli

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/proa-project/proa/internal/cluster/datadir"
	"github.com/proa-project/proa/internal/cluster/lifecycle"
	"github.com/proa-project/proa/internal/config/httpproxy"
	"github.com/proa-project/proa/internal/sys/fspath"
	"github.com/proa-project/proa/internal/sys/printable"
)

func newSettings(findCluster clusterFinder) *cobra.Command {
	var format output
	cmd := &cobra.Command{
		Use:   "settings",
		Short: "Show the saved settings of the cluster",
		Long: `Show the settings that "proa up" keeps, in the format of proa.yaml. Credentials are
hidden. To change a setting, pass its flag to "proa up"; to restore its default, use
"proa up --reset=NAME".`,
		Example: `  proa settings
  proa settings --name dev > proa.yaml`,
		Annotations: declare(reads, needsOwner),
		Args:        cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			l, err := findCluster()
			if err != nil {
				return err
			}
			values, err := lifecycle.Settings(cmd.Context(), l)
			if err != nil {
				return err
			}
			if !l.HoldsCluster() {
				return fmt.Errorf("there is no cluster in %s", l.Data)
			}
			if name := datadir.NameOf(l.Data); name != "" && name != datadir.DefaultName {
				values[nameFlag] = []string{name}
			}
			if format == asJSON {
				return writeJSON(cmd.OutOrStdout(), map[string]any{"settings": values.Masked()})
			}
			err = values.Masked().WriteFile(cmd.OutOrStdout())
			for _, path := range []string{l.Registries(), httpproxy.Path(l.Data)} { // print only paths: the files may contain credentials
				if fspath.Exists(path) {
					fmt.Fprintln(cmd.OutOrStdout(), "# See also", printable.Line(path))
				}
			}
			return err
		},
	}
	outputFlag(cmd, &format)
	return cmd
}
