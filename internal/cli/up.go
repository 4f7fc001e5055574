package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/proa-project/proa/internal/cluster/control"
	"github.com/proa-project/proa/internal/cluster/inventory"
	"github.com/proa-project/proa/internal/cluster/lifecycle"
	"github.com/proa-project/proa/internal/cluster/rootless"
	"github.com/proa-project/proa/internal/cluster/template"
	"github.com/proa-project/proa/internal/cluster/userconfig"
	"github.com/proa-project/proa/internal/config"
	"github.com/proa-project/proa/internal/config/layout"
)

func newUp(findCluster clusterFinder) *cobra.Command {
	var c config.Config
	var sources settingSources
	cmd := &cobra.Command{
		Use:     "up",
		Aliases: []string{"start"},
		Short:   "Start the cluster and wait until its node is Ready",
		Long: `Start the cluster in the background, creating it if necessary, and wait until its
node is Ready. The cluster is added to your kubeconfig as the current context.

Settings are saved for later starts; "proa settings" shows them. If they change while
the cluster is running, the server is restarted, and pods keep running.

On a host with systemd, the cluster runs as a service and starts at boot. Without
root, it runs rootless in your own user namespace.`,
		Example: `  proa up
  proa up --name dev                                       # a second cluster
  proa up --name test --from dev                           # a copy of it
  proa up -f proa.yaml
  proa up --cluster-cidr 10.42.0.0/16,fd00:10:42::/56      # dual-stack
  proa up --ephemeral > kubeconfig                         # for a CI job`,
		Annotations: declare(changes, needsOwner, createsByName, registersDir),
		Args:        noOperands,
		RunE:        func(cmd *cobra.Command, _ []string) error { return runUp(cmd, &c, sources, findCluster) },
	}
	sources.addFlags(cmd.Flags())
	proxyFlags(cmd.Flags())
	imagesFlag(cmd.Flags(), &c)
	serverFlags(cmd, &c)
	serviceFlag(cmd.Flags(), &c)
	ephemeralFlags(cmd.Flags(), &c)
	cmd.Flags().Var((*nodeCount)(&c.Nodes), "nodes", "number of nodes on this host, including the server's; missing ones are added (default: the existing ones, or 1)")
	templateFlags(cmd.Flags(), &c.Template)
	return cmd
}

// runUp fills in unset flags from proa.yaml and the saved settings, then starts the cluster. The flags are bound to c.
func runUp(cmd *cobra.Command, c *config.Config, sources settingSources, findCluster clusterFinder) (err error) {
	ctx, progress := cmd.Context(), cmd.ErrOrStderr()
	if err := errors.Join(sources.load(cmd, c), exportProxyFlags(cmd.Flags())); err != nil {
		return err
	}
	if !c.Ephemeral { // an ephemeral cluster sweeps once it has identified its caller
		lifecycle.SweepEphemeral(ctx, progress)
	}
	if c.Layout, err = findCluster(); err != nil {
		return err
	}
	if !c.Ephemeral && !rootless.Inside() {
		defer inventory.AwaitTurn(ctx, c.Layout)()
	}
	if err := inheritFromTemplate(cmd.Flags(), *c); err != nil {
		return err
	}
	release, err := registerCluster(cmd, c)
	if err != nil {
		return err
	}
	defer release()
	switch {
	case c.Ephemeral:
		return upEphemeral(cmd, *c)
	case c.APIOnly:
		return errAPIOnly
	case os.Geteuid() != 0:
		if err := sources.checkRereadable(); err != nil {
			return err
		}
		return lifecycle.StartRootless(ctx, progress, *c)
	}
	return upPersistent(cmd, c, sources.reset)
}

// upPersistent starts a non-ephemeral cluster, applying its saved settings.
func upPersistent(cmd *cobra.Command, c *config.Config, reset []string) error {
	ctx, progress := cmd.Context(), cmd.ErrOrStderr()
	before, err := inheritSettings(cmd, c, reset)
	if err != nil {
		return err
	}
	err = up(ctx, cmd.OutOrStdout(), progress, *c, serverArguments("server", c.Layout, cmd.Flags()))
	if errors.Is(err, errNoRegistry) && ctx.Err() == nil {
		err = errors.Join(err, lifecycle.Revert(ctx, progress, c.Layout, "registry", before))
	}
	if err != nil {
		return err
	}
	return preloadImages(ctx, progress, *c)
}

// serviceFlag adds --service to a command that starts a server in the background.
func serviceFlag(f *pflag.FlagSet, c *config.Config) {
	f.BoolFunc("service", "run as a systemd service that starts at boot; --service=false runs until the next reboot (default: true if systemd is running)", func(text string) error {
		wanted, err := strconv.ParseBool(text)
		c.NoService = !wanted
		return err
	})
}

// up ensures that the server is running with args, waits until the node is Ready, and updates the user's kubeconfig.
func up(ctx context.Context, out, progress io.Writer, c config.Config, args []string) error {
	layout.ResetUmask()
	if err := prepareRuntime(ctx, progress, c); err != nil {
		return err
	}
	began := time.Now()
	if err := template.Create(ctx, progress, c); err != nil {
		return err
	}
	status, err := lifecycle.Start(ctx, progress, c, args)
	if err == nil && status.Expired {
		err = errors.New("proa is running, but " + status.Problem)
	}
	if err == nil {
		err = template.AwaitPods(ctx, progress, c.Layout)
	}
	if err != nil {
		return err
	}
	if c.Kubeconfig == "-" {
		if err := upLocalNodes(ctx, progress, progress, c, began); err != nil {
			return err
		}
		return errors.Join(awaitRegistry(ctx, progress, c), userconfig.Print(ctx, out, c))
	}
	printReady(out, status, began)
	if err := upLocalNodes(ctx, out, progress, c, began); err != nil {
		return err
	}
	printIngress(ctx, out, progress, c)
	registryErr := awaitRegistry(ctx, out, c)
	if c.Join.Server != "" && len(status.Servers) > 0 {
		fmt.Fprintf(out, "it is also a server of the cluster, alongside %s\n", strings.Join(slices.DeleteFunc(slices.Clone(status.Servers), func(name string) bool { return name == status.Node }), ", "))
	}
	if len(status.Servers) == 2 && status.Quorum == 2 {
		fmt.Fprintf(progress, "The cluster has two servers. %s\n", strings.ToUpper(twoServers[:1])+twoServers[1:])
	}
	if status.Kubeconfig == "" {
		fmt.Fprintf(out, "its cluster's server is %s\n", status.APIServer)
		return nil
	}
	return errors.Join(userconfig.Configure(ctx, out, progress, c), registryErr)
}

func printReady(out io.Writer, status control.Status, began time.Time) {
	if status.Problem != "" {
		fmt.Fprintf(out, "node %s is running, but %s\n", status.Node, status.Problem)
	} else {
		fmt.Fprintf(out, "node %s is Ready after %.1f s\n", status.Node, time.Since(began).Seconds())
	}
}
