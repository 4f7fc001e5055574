package cli

import (
	"fmt"
	"io"
	"os"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/proa-project/proa/internal/cluster/datadir"
	"github.com/proa-project/proa/internal/cluster/inventory"
	"github.com/proa-project/proa/internal/cluster/rootless"
	"github.com/proa-project/proa/internal/cluster/userconfig"
	"github.com/proa-project/proa/internal/config"
	"github.com/proa-project/proa/internal/config/layout"
)

const apiPortFlag = "api-port"

// withNewCluster wraps `up` or `server`. It registers a cluster other than the default one, and gives a new one a free
// port. That happens outside the namespaces of a rootless cluster, where the host's ports are.
func withNewCluster(cmd *cobra.Command, findCluster clusterFinder) *cobra.Command {
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		l, err := findCluster()
		if err != nil {
			return err
		}
		name, isUp := datadir.NameOf(l.Data), cmd.Name() == "up"
		if name == datadir.DefaultName || name == "" && !isUp || rootless.Inside() || os.Geteuid() != 0 && datadir.NeedsRoot(l) {
			return run(cmd, args)
		}
		if isUp {
			defer inventory.AwaitTurn(cmd.Context(), l)()
		}
		if err := inventory.Register(l); err != nil {
			fmt.Fprintln(cmd.ErrOrStderr(), "Warning: `proa list` may not show this cluster:", err)
		}
		defer inventory.Unregister(l) // after a failure
		if ephemeral, _ := cmd.Flags().GetBool("ephemeral"); ephemeral || cmd.Flags().Changed(parentFlag) || cmd.Flags().Changed(apiPortFlag) || l.HoldsCluster() {
			return run(cmd, args)
		}
		reservation, err := choosePort(cmd, l, name == "")
		if err != nil {
			return err
		}
		defer reservation.Close()
		return run(cmd, args)
	}
	return cmd
}

// choosePort sets --api-port to a free port.
func choosePort(cmd *cobra.Command, l layout.Layout, orDefault bool) (reservation io.Closer, err error) {
	port := rootless.Config{Run: l.UserRun()}.ForwardedPort() // by an earlier start that failed
	reservation = io.NopCloser(nil)
	if port == 0 {
		if port, reservation, err = inventory.ReservePort(inventory.List(userconfig.CallersFiles()), orDefault); err != nil {
			return nil, err
		}
	}
	if port == config.DefaultAPIPort {
		return reservation, nil
	}
	os.Args = append(os.Args, fmt.Sprintf("--%s=%d", apiPortFlag, port)) // a rootless command runs them again
	return reservation, cmd.Flags().Set(apiPortFlag, strconv.Itoa(port))
}

// withUnregister wraps `down`, which may delete the cluster.
func withUnregister(cmd *cobra.Command, findCluster clusterFinder) *cobra.Command {
	cmd.PostRunE = func(*cobra.Command, []string) error {
		l, err := findCluster()
		if err == nil && !rootless.Inside() {
			inventory.Unregister(l)
		}
		return err
	}
	return cmd
}
