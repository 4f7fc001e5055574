package cli

import (
	"context"
	"fmt"
	"os"

	"github.com/proa-project/proa/internal/cli/kubectl"
	"github.com/proa-project/proa/internal/cluster/container"
	"github.com/proa-project/proa/internal/cluster/inventory"
	"github.com/proa-project/proa/internal/cluster/userconfig"
	"github.com/proa-project/proa/internal/config/settings"
	"github.com/proa-project/proa/internal/driver"
	"github.com/proa-project/proa/internal/driver/gateway"
	"github.com/proa-project/proa/internal/driver/link"
)

// runDriver runs either side of the Docker driver. It returns false for a command that is for this host.
func runDriver(ctx context.Context, args []string) (code int, handled bool) {
	if args[0] != link.Gateway {
		return driverClient().Main(ctx, args[1:])
	}
	if err := gateway.Run(ctx, args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1, true
	}
	return 0, true
}

func driverClient() driver.Client {
	return driver.Client{
		HostClusters: func() []inventory.Cluster { return inventory.List(userconfig.CallersFiles()) },
		Kubectl:      kubectl.Run, NeedsNoCluster: kubectl.NeedsNoCluster, In: os.Stdin, Out: os.Stdout, Err: os.Stderr,
	}
}

// checkDriver rejects a request for a container that the driver has not seen, such as one from a pipe.
func checkDriver(values settings.Values) error {
	if d := values["driver"]; len(d) > 0 && d[0] != driver.Host && os.Getenv(container.Env) == "" {
		return fmt.Errorf("the settings ask for a container: run `proa up --driver %s` with them", d[0])
	}
	return nil
}
