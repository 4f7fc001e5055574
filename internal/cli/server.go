package cli

import (
	"context"
	"os"

	"github.com/spf13/cobra"

	"github.com/proa-project/proa/internal/cluster/lifecycle"
	"github.com/proa-project/proa/internal/cluster/template"
	"github.com/proa-project/proa/internal/config"
	"github.com/proa-project/proa/internal/config/persist"
	"github.com/proa-project/proa/internal/config/settings"
)

func newServer(findCluster clusterFinder, servers Servers) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "server",
		Short: "Run the control plane and node in the foreground",
		Long: `Run the control plane and a node in the foreground, for a service manager or a
container. Readiness is reported with sd_notify. Pods keep running when it exits.

With --file, it does all that "proa up --file" does, and is ready once the local nodes
and the images are. Otherwise it neither uses nor changes the saved settings.`,
		Example: `  proa server
  proa server -f /etc/proa/proa.yaml
  proa server --ephemeral --api-only`,
		Annotations: declare(changes, needsOwner, createsByName),
		Args:        cobra.NoArgs,
		RunE:        func(cmd *cobra.Command, _ []string) error { return runServer(cmd, findCluster, servers.All) },
	}
	settings.AddFlags(cmd.Flags(), settings.ServerCommand)
	cmd.Flags().StringP(fileFlag, "f", "", "proa.yaml with the settings, or - for standard input; flags override it")
	secretsFlag(cmd.Flags())
	cmd.Flags().Int(parentFlag, 0, "ID of the process whose exit stops and deletes the cluster")
	cmd.Flags().Lookup(parentFlag).Hidden = true // used only by `proa up --ephemeral`
	return cmd
}

func runServer(cmd *cobra.Command, findCluster clusterFinder, run config.RunFunc) error {
	ctx, progress := cmd.Context(), cmd.ErrOrStderr()
	r, err := readServerRequest(cmd)
	if err != nil {
		return err
	}
	parent := lifecycle.Parent{ReadsKubeconfig: r.Ephemeral && r.PrintsKubeconfig()}
	if cmd.Flags().Changed(parentFlag) {
		parent.PID, _ = cmd.Flags().GetInt(parentFlag)
		if r, err = r.over(settings.Values{"ephemeral": {"true"}}); err != nil {
			return err
		}
	}
	if r.Layout, err = findCluster(); err != nil {
		return err
	}
	r, release, err := r.register(cmd)
	if err != nil {
		return err
	}
	defer release()
	isRootless := os.Geteuid() != 0 && !r.Ephemeral
	if isRootless || r.Template.From != "" || r.Isolated || !r.Ephemeral && template.HasNamespaces(r.Config) {
		if err := r.checkRereadable(); err != nil {
			return err
		}
	}
	switch {
	case isRootless:
		return lifecycle.ExecRootless(progress, r.Config)
	case r.Ephemeral:
		return lifecycle.ServeEphemeral(ctx, progress, r.Config, parent, r.likeUp(progress, run))
	case r.file != "":
		if r.Config, _, err = r.withSaved(cmd); err != nil {
			return err
		}
	case !r.Layout.HoldsCluster():
		run = checked(run)
	}
	return lifecycle.Serve(ctx, progress, r.Config, r.likeUp(progress, run))
}

// readServerRequest is readRequest, except that an empty --controllers selects none, as in kube-controller-manager. For
// `proa up`, an empty flag resets the saved setting.
func readServerRequest(cmd *cobra.Command) (request, error) {
	const name = "controllers"
	isSet := cmd.Flags().Changed(name)
	r, err := readRequest(cmd)
	if err != nil || !isSet || r.Controllers != nil || r.APIOnly {
		return r, err
	}
	r.values[name] = []string{"scheduler"}
	return r.over(nil)
}

// checked validates the settings first, so that a mistake does not leave a new cluster behind.
func checked(run config.RunFunc) config.RunFunc {
	return func(ctx context.Context, c config.Config, hooks config.Hooks) error {
		if err := checkStart(ctx, c); err != nil {
			return err
		}
		return run(ctx, c, hooks)
	}
}

// serverArguments returns the arguments for a background server with the settings of c.
func serverArguments(command string, c config.Config) []string {
	passed := c.Values().Only(func(name string) bool { return !settings.Handled.Has(name) })
	return persist.Command{Name: command, Flags: passed}.Arguments(c.Layout)
}
