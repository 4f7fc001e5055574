package cli

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/proa-project/proa/internal/cluster/lifecycle"
	"github.com/proa-project/proa/internal/config"
	"github.com/proa-project/proa/internal/config/layout"
)

// parentFlag passes a PID to the server started by `proa up --ephemeral`. The server stops when that process exits.
const parentFlag = lifecycle.ParentFlag

var errAPIOnly = errors.New("--api-only requires --ephemeral")

// upEphemeral starts an ephemeral cluster in the background.
func upEphemeral(cmd *cobra.Command, c config.Config) error {
	progress := cmd.ErrOrStderr()
	layout.ResetUmask()
	return lifecycle.StartEphemeral(cmd.Context(), progress, c, func(ctx context.Context, c config.Config, parent int) error {
		if err := checkStart(ctx, c); err != nil {
			return err
		}
		args := append(serverArguments("server", c), fmt.Sprintf("--%s=%d", parentFlag, parent))
		if err := up(ctx, cmd.OutOrStdout(), progress, c, args); err != nil {
			return err
		}
		return preloadImages(ctx, progress, c)
	})
}
