package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/proa-project/proa/internal/cluster/datadir"
	"github.com/proa-project/proa/internal/cluster/lifecycle"
	"github.com/proa-project/proa/internal/cluster/rootless"
	"github.com/proa-project/proa/internal/config"
	"github.com/proa-project/proa/internal/diagnose/doctor"
	"github.com/proa-project/proa/internal/runtime/images"
	"github.com/proa-project/proa/internal/sys/process"
)

// withRootless wraps a command that needs root. For an unprivileged caller, the command runs again
// in the namespaces of the rootless cluster.
func withRootless(cmd *cobra.Command, findCluster clusterFinder, lifetime rootless.Lifetime) *cobra.Command {
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if os.Geteuid() == 0 {
			return run(cmd, args)
		}
		l, err := findCluster()
		if err != nil {
			return err
		}
		if datadir.NeedsRoot(l) {
			return process.ErrNotRoot
		}
		if lifetime != rootless.Lasting {
			if lifetime == rootless.Ending && !l.Used() && !l.HasImageStore() && !(rootless.Config{Run: l.UserRun()}).Exist() {
				fmt.Fprintf(cmd.OutOrStdout(), "there is no cluster in %s\n", l.Data)
				return nil
			}
			if keep, _ := cmd.Flags().GetBool(keepPodsFlag); keep { // the pods live in the namespaces
				lifetime = rootless.Temporary
			}
			return lifecycle.RunRootless(cmd.Context(), l, rootless.Config{Lifetime: lifetime})
		}
		return lifecycle.StartRootless(cmd.Context(), cmd.ErrOrStderr(), config.Config{Layout: l})
	}
	return cmd
}

// newRootlessCommands makes the hidden commands that RunRootless and package rootless call.
func newRootlessCommands() []*cobra.Command {
	config := func(args []string) (c rootless.Config, err error) {
		if len(args) == 0 {
			return c, errors.New("want a configuration")
		}
		c.Holder = []string{process.Executable(), lifecycle.RootlessHoldCommand, args[0]}
		c.Broker = []string{process.Executable(), lifecycle.RootlessBrokerCommand}
		return c, json.Unmarshal([]byte(args[0]), &c)
	}
	return []*cobra.Command{
		{
			Use: lifecycle.RootlessRunCommand, Hidden: true, DisableFlagParsing: true,
			RunE: func(cmd *cobra.Command, args []string) error {
				c, err := config(args)
				if err != nil {
					return err
				}
				return process.ExitCodeOf(rootless.Run(cmd.Context(), c, args[1:]))
			},
		},
		{
			Use: lifecycle.RootlessBrokerCommand, Hidden: true, DisableFlagParsing: true,
			RunE: func(cmd *cobra.Command, _ []string) error { return rootless.ServeHostSockets(cmd.Context()) },
		},
		{
			Use: lifecycle.RootlessHoldCommand, Hidden: true, DisableFlagParsing: true,
			RunE: func(_ *cobra.Command, args []string) error {
				c, err := config(args)
				if err != nil {
					return err
				}
				if len(args) == 1 {
					return rootless.Separate(append(c.Holder, "separated"))
				}
				return errors.Join(rootless.Hold(c), process.ErrReported)
			},
		},
	}
}

// imagesWithRootless runs the image commands in the rootless namespaces if the caller is not root and no server is
// running.
func imagesWithRootless(group *cobra.Command, findCluster clusterFinder) *cobra.Command {
	for _, sub := range group.Commands() {
		run := sub.RunE
		if run == nil { // the cache belongs to no cluster
			continue
		}
		sub.RunE = func(cmd *cobra.Command, args []string) error {
			if os.Geteuid() == 0 || cmd.Flags().Changed("kubeconfig") {
				return run(cmd, args)
			}
			l, err := findCluster()
			if err != nil || datadir.NeedsRoot(l) {
				return run(cmd, args)
			}
			if _, ok := images.Dial(l.ImagesSocket()); ok {
				return run(cmd, args)
			}
			c := rootless.Config{Lifetime: rootless.Temporary}
			if cmd.Name() == "pull" {
				c.APIPort = config.APIPortOf(config.Config{Layout: l})
			}
			return lifecycle.RunRootless(cmd.Context(), l, c)
		}
	}
	return group
}

// doctorWithRootless prints the rootless checks for an unprivileged user. If they pass, it runs the node checks inside
// the user's namespaces.
func doctorWithRootless(cmd *cobra.Command, findCluster clusterFinder) *cobra.Command {
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		l, err := findCluster()
		if os.Geteuid() == 0 || err != nil || datadir.NeedsRoot(l) {
			return run(cmd, args)
		}
		if failed := doctor.Print(cmd.OutOrStdout(), doctor.RootlessChecks(0)); failed > 0 {
			return process.ErrReported
		}
		return lifecycle.RunRootless(cmd.Context(), l, rootless.Config{Lifetime: rootless.Temporary})
	}
	return cmd
}
