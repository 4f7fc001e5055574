package cli

import (
	"os"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/proa-project/proa/internal/cluster/lifecycle"
	"github.com/proa-project/proa/internal/config/settings"
)

func newRecover(findCluster clusterFinder) *cobra.Command {
	var force bool
	cmd := &cobra.Command{
		Use:   "recover",
		Short: "Recover from a permanent loss of quorum",
		Long: `Make this server the only one of its cluster after a permanent loss of quorum.

The server continues with its own copy of the state, and pods keep running. Writes
that reached only the lost servers are gone. To bring another server back, join it
again with a token from "proa token create --server"; its volumes are kept.

The command is rejected while another server responds, unless --force is set.
A server that is not a systemd service is restarted as a background process.`,
		Example:     "  proa recover",
		Annotations: declare(destroys, needsOwner),
		Args:        cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			r, err := readRequest(cmd)
			if err != nil {
				return err
			}
			if r.Layout, err = findCluster(); err != nil {
				return err
			}
			if os.Geteuid() != 0 {
				return lifecycle.StartRootless(cmd.Context(), cmd.ErrOrStderr(), r.Config)
			}
			if r, err = r.over(settings.Values{"service": {strconv.FormatBool(!lifecycle.RunsDetached(r.Layout))}}); err != nil {
				return err
			}
			args, err := lifecycle.PrepareRecovery(cmd.Context(), cmd.ErrOrStderr(), r.Layout, force)
			if err != nil {
				return err
			}
			return up(cmd.Context(), cmd.OutOrStdout(), cmd.ErrOrStderr(), r.Config, args)
		},
	}
	cmd.Flags().BoolVar(&force, "force", false, "recover even if other servers are running; they stop, and writes that only they have are lost")
	settings.AddFlags(cmd.Flags(), settings.RecoverCommand)
	return cmd
}
