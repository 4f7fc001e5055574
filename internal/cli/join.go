package cli

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/proa-project/proa/internal/cluster/backup"
	"github.com/proa-project/proa/internal/cluster/lifecycle"
	"github.com/proa-project/proa/internal/config"
	"github.com/proa-project/proa/internal/controlplane/membership/enroll"
	"github.com/proa-project/proa/internal/sys/fspath"
)

const joinLong = `
The server's machine prints the command to use, with everything in it:

  proa token create

With a token of "proa token create --server" the machine becomes a server as well. A
server whose state is lost or outdated rejoins that way too, and keeps its volumes.
Server, token and hash are needed once: what is settled then is kept in the data
folder, and "proa up" starts the node again. The token may also be in the
environment, as ` + config.TokenEnv + `.`

func newJoin(findCluster clusterFinder) *cobra.Command {
	var c config.Config
	cmd := &cobra.Command{
		Use:   "join",
		Short: "Make this machine a node of a cluster elsewhere; returns when it is Ready",
		Long:  "Make this machine a node of a cluster whose control plane runs elsewhere, and\nreturn when the node is Ready.\n" + joinLong,
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := completeJoin(&c, findCluster); err != nil {
				return err
			}
			if err := enroll.CheckRejoin(cmd.Context(), c); err != nil {
				return err
			}
			return up(cmd.Context(), cmd.OutOrStdout(), cmd.ErrOrStderr(), c, serverArguments("agent", c.Layout, cmd.Flags()))
		},
	}
	joinFlags(cmd.Flags(), &c)
	serviceFlag(cmd.Flags(), &c)
	return cmd
}

func newAgent(findCluster clusterFinder, run func(context.Context, config.Config) error) *cobra.Command {
	var c config.Config
	cmd := &cobra.Command{
		Use:   "agent",
		Short: "Run a node of a cluster elsewhere in the foreground",
		Long:  "Run a node of a cluster whose control plane runs elsewhere, in the foreground.\n" + joinLong,
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			c.Flags = flagsOf(cmd)
			if err := completeJoin(&c, findCluster); err != nil {
				return err
			}
			return lifecycle.Foreground(cmd.Context(), &c, run)
		},
	}
	joinFlags(cmd.Flags(), &c)
	return cmd
}

func joinFlags(f *pflag.FlagSet, c *config.Config) {
	f.StringVar(&c.Join.Server, "server", "", "URL of the cluster's API server (default: the one joined before)")
	f.StringVar(&c.Join.Token, tokenFlag, "", "token of `proa token create`, to join with (default: $"+config.TokenEnv+")")
	keepSecret(f, tokenFlag)
	f.Var((*file)(&c.Kubeconfig), "kubeconfig", "for a server: kubeconfig file to add the cluster to (default: ~/.kube/config of the user who runs this)")
	f.StringVar(&c.Join.CAHash, "ca-hash", "", "sha256:HASH by which the server's authority is known, to join with")
	nodeFlags(f, c)
	// These are for a host that joins as a server. `proa up` has flags for them.
	c.SnapshotInterval, c.Audit.LogMiB = backup.Interval, auditLogMiB
}

func readToken(c *config.Config) {
	if c.Join.Token == "" {
		c.Join.Token = os.Getenv(config.TokenEnv)
	}
	_ = os.Unsetenv(config.TokenEnv)
}

// completeJoin adds the token from the environment and the data directory to the configuration.
func completeJoin(c *config.Config, findCluster clusterFinder) (err error) {
	readToken(c)
	if c.Layout, err = findCluster(); err != nil {
		return err
	}
	return checkJoin(*c)
}

// checkJoin returns an error if neither the flags nor the data directory name a cluster to join.
func checkJoin(c config.Config) error {
	if c.Join.Server != "" || fspath.Exists(c.Layout.Cluster()) {
		return nil
	}
	return fmt.Errorf("%s is no node of a cluster yet: %w", c.Layout.Data, errors.New("`proa token create`, on the server, prints the command that joins"))
}

// tokenFlag names the flag with the join token. See also config.TokenEnv.
const tokenFlag = "token"
