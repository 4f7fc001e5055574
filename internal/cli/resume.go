package cli

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/proa-project/proa/internal/cluster/control"
)

func newResume(findCluster clusterFinder) *cobra.Command {
	return &cobra.Command{
		Use:   "resume",
		Short: "Leave safe mode and start the paused components",
		Long: `Leave safe mode and start the paused components.

A server that crashes repeatedly soon after starting pauses the suspect component, while
the API and running pods keep working. "proa status" names the component and, where it is
known, the object. Delete or fix that object first, or the server will crash again.`,
		Example:     "  proa resume",
		Annotations: declare(changes, needsOwner),
		Args:        cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			l, err := findCluster()
			if err != nil {
				return err
			}
			resumed, err := control.Dial(l.Control()).Resume(cmd.Context())
			switch {
			case err != nil:
				return err
			case resumed:
				fmt.Fprintln(cmd.OutOrStdout(), "left safe mode; the paused components are starting")
			default:
				fmt.Fprintln(cmd.OutOrStdout(), "the server is not in safe mode")
			}
			return nil
		},
	}
}
