package cli

import (
	"context"
	"fmt"
	"os"

	"github.com/proa-project/proa/internal/cluster/access/userconfig"
	"github.com/proa-project/proa/internal/cluster/handle"
	"github.com/proa-project/proa/internal/cluster/isolation/container"
	"github.com/proa-project/proa/internal/cluster/operation/gateway"
	"github.com/proa-project/proa/internal/cluster/placement"
	"github.com/proa-project/proa/internal/config/settings"
	"github.com/proa-project/proa/internal/config/target"
	"github.com/proa-project/proa/internal/sys/trust"
)

// runGateway runs the container's side of the Docker driver, and returns its exit code.
func runGateway(ctx context.Context, args []string) int {
	if err := gateway.Run(ctx, args); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return 0
}

// driverCaller returns what the driver needs on Linux. Under sudo, it serves the calling user, as the host does.
func driverCaller() handle.Caller {
	c := handle.Caller{HostClusters: listOnHost, CheckRanges: placement.CheckRequestedRanges}
	if trust.Caller() == "" {
		return c
	}
	if user, known := userconfig.CallingUser(); known && user.Owner.UID != os.Getuid() {
		c.Sudo = &handle.SudoUser{
			Kubeconfig: user.Kubeconfig(), Kubeconfigs: userconfig.CallersFiles(), Owner: user.Owner,
			DockerLogin: userconfig.DockerLogin, OpenBrowser: userconfig.OpenBrowser,
		}
	}
	return c
}

// checkDriver rejects a request for a container in a command that runs only on the host.
func checkDriver(values settings.Values) error {
	if d := values["driver"]; len(d) > 0 && d[0] != target.OnHost && os.Getenv(container.Env) == "" {
		return fmt.Errorf("the settings ask for a container: run `proa up --driver %s` with them", d[0])
	}
	return nil
}
