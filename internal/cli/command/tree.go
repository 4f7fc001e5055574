// Package command declares proa's commands: their help, flags, operands and completion. It compiles on every platform,
// and knows nothing of how they run. Package client takes each to its cluster.
//
// The function that declares a command binds its flags to the options struct above it, and names the methods that run
// it on a host and in a container.
package command

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/proa-project/proa/internal/cli/whycmd"
	"github.com/proa-project/proa/internal/cluster/handle"
	"github.com/proa-project/proa/internal/config/target"
	"github.com/proa-project/proa/internal/config/version"
	"github.com/proa-project/proa/internal/kind"
)

// Tree is the command tree for one command line.
type Tree struct {
	Root *cobra.Command
	// Run selects a command's cluster, and calls the function of the action that applies there.
	Run func(cmd *cobra.Command, args []string, action Action) error
	// Clusters returns the clusters on the host and in containers.
	Clusters func(cmd *cobra.Command) []target.Cluster
	// Kind is how kind's commands run proa on this system.
	Kind kind.Host
	// Candidates returns the names that shell completion offers. They need not match what the user has typed.
	Candidates func(Completion) []string
	// CalledAsKubectl is set if the binary stands in for kubectl, whose command lines must keep their meaning.
	CalledAsKubectl bool

	line       []string
	whyOptions whycmd.Options // shell completion connects as the command would
}

// New returns the tree. The caller must set its other exported fields.
func New() *Tree {
	t := &Tree{Root: &cobra.Command{
		Use:   "proa",
		Short: "Kubernetes-compatible clusters from one binary",
		Long: `proa runs a Kubernetes-compatible cluster from one binary: API server, etcd,
scheduler, controllers, node agent, container runtime and network.`,
		Example: `  sudo proa up
  proa kubectl get nodes`,
		Version:           version.Current().String(),
		SilenceUsage:      true,
		SilenceErrors:     true,
		PersistentPreRunE: check,
	}}
	AddSelectionFlags(t.Root)
	t.Root.SetUsageFunc(printUsage)
	t.Root.AddCommand(
		t.up(), t.down(), t.list(), t.restart(), t.status(), t.settings(), t.quickstart(), t.image(), t.volume(),
		t.why(), t.timeline(), t.ui(), t.doctor(), t.supportBundle(), t.resume(), t.drill(),
		t.token(), t.join(), t.node(), t.podCIDR(),
		t.kubeconfig(), t.credential(), t.keys(),
		t.backup(), t.restore(), t.recover(),
		t.server(), t.agent(), t.runtime(),
		t.kubectl(), t.kind(), t.envtest(), t.version(), newMan(),
		&cobra.Command{Use: handle.ForwardCommand, Hidden: true, RunE: t.run(nil, handle.Container.Forward)},
		&cobra.Command{Use: handle.ExposeCommand, Hidden: true, RunE: t.run(nil, handle.Container.Expose)},
	)
	t.finish(t.Root)
	return t
}

// finish adds what cmd and all its subcommands have in common.
func (t *Tree) finish(cmd *cobra.Command) {
	if cmd.HasParent() && cmd.HasSubCommands() { // by default, cobra prints the help for an unknown subcommand and succeeds
		cmd.Args = cobra.NoArgs
		cmd.RunE = func(cmd *cobra.Command, _ []string) error { return cmd.Help() }
	}

	t.addCompletions(cmd)
	for _, sub := range cmd.Commands() {
		t.finish(sub)
	}
}

// Execute runs a command line, without the binary's name.
func (t *Tree) Execute(ctx context.Context, line []string) error {
	if err := explainUnknown(t.Root, line); err != nil {
		return err
	}
	t.line = append([]string{}, ProtectLeadingName(t.Root, line)...) // for nil, cobra reads os.Args
	t.Root.SetArgs(t.line)
	return t.Root.ExecuteContext(ctx)
}

// Line returns the command line that is being executed.
func (t *Tree) Line() []string { return t.line }

// Path returns the canonical name of a command, such as "image ls".
func Path(cmd *cobra.Command) string {
	return strings.TrimPrefix(cmd.CommandPath(), cmd.Root().Name()+" ")
}
