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

// registerCluster makes a non-default cluster visible to `proa list`, and reserves a free API port if the cluster is
// new. The caller must call release when the command finishes. Inside the rootless namespaces it does nothing, because
// the host's ports are not visible there.
func registerCluster(cmd *cobra.Command, c *config.Config) (release func(), err error) {
	l := c.Layout
	name := datadir.NameOf(l.Data)
	if name == datadir.DefaultName || name == "" && !hasTrait(cmd, registersDir) || rootless.Inside() || os.Geteuid() != 0 && datadir.NeedsRoot(l) {
		return func() {}, nil
	}
	var reservation io.Closer = io.NopCloser(nil)
	if !c.Ephemeral && c.Parent == 0 && c.APIPort == 0 && !l.HoldsCluster() {
		if reservation, err = choosePort(cmd, l, name == ""); err != nil {
			return nil, err
		}
	}
	if err := inventory.Register(l); err != nil {
		fmt.Fprintln(cmd.ErrOrStderr(), "Warning: `proa list` may not show this cluster:", err)
	}
	return func() {
		reservation.Close()
		inventory.Unregister(l) // no-op if the cluster was created
	}, nil
}

// choosePort sets --api-port to a free port.
func choosePort(cmd *cobra.Command, l layout.Layout, orDefault bool) (reservation io.Closer, err error) {
	port := rootless.Config{Run: l.UserRun()}.ForwardedPort() // reuse the port of an earlier failed start, if any
	reservation = io.NopCloser(nil)
	if port == 0 {
		if port, reservation, err = inventory.ReservePort(inventory.List(userconfig.CallersFiles()), orDefault); err != nil {
			return nil, err
		}
	}
	if port == config.DefaultAPIPort {
		return reservation, nil
	}
	return reservation, cmd.Flags().Set(apiPortFlag, strconv.Itoa(port))
}

// unregisterCluster removes a cluster from `proa list` if it was deleted.
func unregisterCluster(findCluster clusterFinder) error {
	l, err := findCluster()
	if err == nil && !rootless.Inside() {
		inventory.Unregister(l)
	}
	return err
}
