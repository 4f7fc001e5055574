package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/proa-project/proa/internal/cluster/datadir"
	"github.com/proa-project/proa/internal/config"
	"github.com/proa-project/proa/internal/sys/printable"
	"github.com/proa-project/proa/internal/sys/process"
)

// Servers holds the entry points of package app. They are injected by main, so that no other package imports app.
type Servers struct {
	All     config.RunFunc
	Runtime config.RunFunc
	Etcd    func(ctx context.Context, c config.EtcdServer) error
	API     func(ctx context.Context, c config.APIServer) error
}

// Main runs the command line and returns the exit code.
func Main(args []string, servers Servers) int {
	if filepath.Base(args[0]) == "kubectl" {
		args = append([]string{"proa", "kubectl"}, args[1:]...)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	root, selected := newCommands(servers)
	if calledAsKind(root, args) {
		args = append([]string{"proa", "kind"}, args[1:]...)
	}
	if code, handled := runDriver(ctx, args); handled {
		return code
	}
	root.SetArgs(protectLeadingName(root, migrateArguments(os.Stderr, args[1:])))
	err := explainUnknown(root, args[1:])
	if err == nil {
		err = root.ExecuteContext(ctx)
	}
	var exit process.ExitCode
	switch {
	case err == nil:
		return 0
	case errors.As(err, &exit):
		return int(exit)
	case !errors.Is(err, process.ErrReported):
		fmt.Fprintln(os.Stderr, "error:", printable.Block(datadir.Reader(selected.found.Data).Render(err))) // errors may contain untrusted text
	}
	return 1
}

// newCommands returns the root command, and the selection of a cluster that its subcommands share.
func newCommands(servers Servers) (*cobra.Command, *selection) {
	root := &cobra.Command{
		Use:   "proa",
		Short: "Kubernetes-compatible clusters from one binary",
		Long: `proa runs a Kubernetes-compatible cluster from one binary: API server, etcd,
scheduler, controllers, node agent, container runtime and network.`,
		Example: `  sudo proa up
  proa kubectl get nodes`,
		Version:       versionText(),
		SilenceUsage:  true,
		SilenceErrors: true,
	}
	selected := newSelection(root)
	findCluster := selected.find
	root.AddCommand(
		newUp(findCluster),
		newDown(findCluster),
		newList(),
		newRestart(findCluster),
		newStatus(findCluster),
		newResume(findCluster),
		newSettings(findCluster),
		newServer(findCluster, servers),
		newJoin(findCluster),
		newAgent(findCluster, servers.All),
		newToken(findCluster),
		newRuntime(findCluster, servers.Runtime),
		newBackup(findCluster),
		newRestore(findCluster),
		newRecover(findCluster),
		newDoctor(findCluster),
		newSupportBundle(findCluster),
		newNode(findCluster),
		newLocalNodeAgent(servers.All),
		newPodCIDR(findCluster),
		newKubectl(selected),
		newKind(),
		newKubeconfig(findCluster),
		newCredential(findCluster),
		newKeys(findCluster),
		imagesWithRootless(newImageCommand(findCluster), findCluster),
		newQuickstart(findCluster),
		newWhy(findCluster),
		newTimeline(findCluster),
		newUI(findCluster),
		newEnvtest(servers),
		newVersion(),
		newUninstall(),
		newContainerInit(),
		newMan(),
	)
	root.AddCommand(newRootlessCommands()...)
	rejectUnknownCommands(root)
	rejectNegativeFlags(root)
	addCompletions(root, selected)
	root.SetUsageFunc(printUsage)
	return root, selected
}

// rejectUnknownCommands makes command groups fail on an unknown subcommand. By default, cobra prints the help and
// succeeds.
func rejectUnknownCommands(parent *cobra.Command) {
	for _, cmd := range parent.Commands() {
		if cmd.HasSubCommands() && !cmd.Runnable() {
			cmd.Args = cobra.NoArgs
			cmd.RunE = func(cmd *cobra.Command, _ []string) error { return cmd.Help() }
		}
		rejectUnknownCommands(cmd)
	}
}
