package command

import (
	"errors"
	"time"

	"github.com/spf13/cobra"

	"github.com/proa-project/proa/internal/cluster/handle"
)

func (t *Tree) node() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "node",
		Short: "Manage the nodes on this host",
		Example: `  proa node add
  proa node stop worker-1`,
	}
	cmd.AddCommand(t.nodeAdd(), t.nodeList(), t.nodeExec(), t.nodeStop(), t.nodeStart(), t.nodeRemove(), t.nodeShutdown())
	return cmd
}

type NodeAddOptions struct {
	Labels  []string
	Taints  []string
	MaxPods int
}

func (t *Tree) nodeAdd() *cobra.Command {
	var opts NodeAddOptions
	cmd := &cobra.Command{
		Use:   "add [NAME...]",
		Short: "Add a local node",
		Long: `Add a node that runs in namespaces on this host, and wait until it is Ready. It has
the server's settings and imported images. The default name is worker-N.`,
		Example: `  proa node add
  proa node add east --node-labels topology.kubernetes.io/zone=east`,
		Annotations: Declare(Changes),
		RunE:        t.run(asOwner(Owner.NodeAdd, &opts), forward),
	}
	cmd.Flags().StringSliceVar(&opts.Labels, "node-labels", nil, "node labels, as key=value")
	cmd.Flags().StringSliceVar(&opts.Taints, "register-with-taints", nil, "node taints, as key=value:effect")
	cmd.Flags().IntVar(&opts.MaxPods, "max-pods", 0, "maximum number of pods on the node (default: as on the server)")
	return cmd
}

type NodeExecOptions struct{}

func (t *Tree) nodeExec() *cobra.Command {
	return &cobra.Command{
		Use:   "exec NAME -- COMMAND [ARG...]",
		Short: "Run a command on a node",
		Long: `Run a command as root in the filesystem and namespaces of a node on this host. The
node must have private host paths, as every node but a host's first has by default.`,
		Example: `  proa node exec worker-1 -- ls /var/log/pods
  proa node exec --name kind-kind kind-control-plane -- bash`,
		Annotations: Declare(Changes, TakesLocalNodes, PassesStreams),
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) < 2 || cmd.ArgsLenAtDash() > 1 {
				return errors.New("name one node and a command, as in: proa node exec worker-1 -- ls /")
			}
			return nil
		},
		RunE: t.run(asOwner(Owner.NodeExec, new(NodeExecOptions)), forward),
	}
}

type NodeStartOptions struct{}

func (t *Tree) nodeStart() *cobra.Command {
	return &cobra.Command{
		Use:         "start NAME...",
		Short:       "Start a local node that is stopped",
		Example:     "  proa node start worker-1",
		Annotations: Declare(Changes, TakesLocalNodes),
		Args:        cobra.MinimumNArgs(1),
		RunE:        t.run(asOwner(Owner.NodeStart, new(NodeStartOptions)), forward),
	}
}

type NodeStopOptions struct{ Grace *time.Duration }

func (t *Tree) nodeStop() *cobra.Command {
	var opts NodeStopOptions
	cmd := &cobra.Command{
		Use:   "stop NAME...",
		Short: "Stop a local node, as if its host had failed",
		Long: `Stop a local node without notifying the cluster, as if its host had failed. Its pods stop
as in "proa down", and its volumes are kept. It stays stopped until "proa node start".`,
		Example:     "  proa node stop worker-1",
		Annotations: Declare(Changes, TakesLocalNodes),
		Args:        cobra.MinimumNArgs(1),
		RunE:        t.run(asOwner(Owner.NodeStop, &opts), handle.Container.StopNodes),
	}
	addGraceFlag(cmd, &opts.Grace)
	return cmd
}

type NodeRemoveOptions struct{ DeleteVolumes bool }

func (t *Tree) nodeRemove() *cobra.Command {
	var opts NodeRemoveOptions
	cmd := &cobra.Command{
		Use:     "remove NAME...",
		Aliases: []string{"rm", "delete"},
		Short:   "Remove a node, and revoke its certificate",
		Long: `Revoke a node's certificate, and delete its pods and its Node. A local node is stopped,
and its data directory is deleted. An agent on another host keeps its data. Pods get their
grace periods. To respect disruption budgets, run "kubectl drain" first.

An agent that does not confirm that its pods with claims have stopped is removed only
after you have turned its host off, and given it the taint node.kubernetes.io/out-of-service.`,
		Example:     "  proa node remove worker-2",
		Annotations: Declare(Stops, TakesLocalNodes),
		Args:        cobra.MinimumNArgs(1),
		RunE:        t.run(asOwner(Owner.NodeRemove, &opts), forward),
	}
	cmd.Flags().BoolVar(&opts.DeleteVolumes, "delete-volumes", false,
		"delete the node's volumes and private host paths; otherwise a node that has any is not removed")
	return cmd
}

type NodeListOptions struct{ Output Output }

func (t *Tree) nodeList() *cobra.Command {
	var opts NodeListOptions
	cmd := &cobra.Command{
		Use:         "list",
		Aliases:     []string{"ls"},
		Short:       "List the cluster's nodes on this host",
		Example:     "  proa node list -o json",
		Annotations: Declare(Reads),
		Args:        cobra.NoArgs,
		RunE:        t.run(asOwner(Owner.NodeList, &opts), forward),
	}
	opts.Output.addFlag(cmd)
	return cmd
}

type NodeShutdownOptions struct{ Grace, CriticalGrace time.Duration }

func (t *Tree) nodeShutdown() *cobra.Command {
	var opts NodeShutdownOptions
	cmd := &cobra.Command{
		Use:   "shutdown",
		Short: "Terminate the node's pods gracefully before a host shutdown",
		Long: `Terminate the node's pods gracefully, lowest priority first. Each pod gets its grace
period as far as the total time allows. The node stays NotReady and admits no pods
until proa is restarted.

If the host has systemd-logind and the node's configuration sets
shutdownGracePeriod, this happens automatically when the host shuts down.`,
		Example:     "  proa node shutdown --grace 60s --critical-grace 10s",
		Annotations: Declare(Stops),
		Args:        cobra.NoArgs,
		RunE:        t.run(asOwner(Owner.NodeShutdown, &opts), forward),
	}
	cmd.Flags().DurationVar(&opts.Grace, "grace", 0, "total time for the shutdown (default: the node's shutdownGracePeriod, or 30s)")
	cmd.Flags().DurationVar(&opts.CriticalGrace, "critical-grace", 0,
		"part of --grace that is reserved for critical pods, which are terminated last")
	return cmd
}
