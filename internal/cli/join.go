package cli

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/proa-project/proa/internal/cluster/backup"
)

// The token may also be given in the environment, because every user of the machine can
// read the arguments of a process.
const (
	tokenFlag = "token"
	tokenEnv  = "PROA_TOKEN"
)

const joinLong = `
The server's machine prints the command to use, with everything in it:

  proa token create

With a token of "proa token create --server" the machine becomes a server as well.
Server, token and hash are needed once: what is settled then is kept in the data
folder, and "proa up" starts the node again. The token may also be in the
environment, as ` + tokenEnv + `.`

func newJoin(findCluster clusterFinder) *cobra.Command {
	var c ServerConfig
	cmd := &cobra.Command{
		Use:   "join",
		Short: "Make this machine a node of a cluster elsewhere; returns when it is Ready",
		Long:  "Make this machine a node of a cluster whose control plane runs elsewhere, and\nreturn when the node is Ready.\n" + joinLong,
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := completeJoin(&c, findCluster); err != nil {
				return err
			}
			return up(cmd.Context(), cmd.OutOrStdout(), cmd.ErrOrStderr(), c, serverArguments("agent", c.Layout, cmd.Flags()))
		},
	}
	joinFlags(cmd.Flags(), &c)
	serviceFlag(cmd.Flags(), &c)
	return cmd
}

func newAgent(findCluster clusterFinder, run func(context.Context, ServerConfig) error) *cobra.Command {
	var c ServerConfig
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
			return runForeground(cmd.Context(), findCluster, &c, run)
		},
	}
	joinFlags(cmd.Flags(), &c)
	return cmd
}

func joinFlags(f *pflag.FlagSet, c *ServerConfig) {
	f.StringVar(&c.Join.Server, "server", "", "URL of the cluster's API server (default: the one joined before)")
	f.StringVar(&c.Join.Token, tokenFlag, "", "token of `proa token create`, to join with (default: $"+tokenEnv+")")
	keepSecret(f, tokenFlag)
	f.Var((*file)(&c.Kubeconfig), "kubeconfig", "for a server: kubeconfig file to add the cluster to (default: ~/.kube/config of the user who runs this)")
	f.StringVar(&c.Join.CAHash, "ca-hash", "", "sha256:HASH by which the server's authority is known, to join with")
	nodeFlags(f, c)
	// These are for a machine that joins as a server. `proa up` has flags for them.
	c.SnapshotInterval, c.Audit.LogMiB = backup.Interval, auditLogMiB
}

func readToken(c *ServerConfig) {
	if c.Join.Token == "" {
		c.Join.Token = os.Getenv(tokenEnv)
	}
	_ = os.Unsetenv(tokenEnv)
}

// completeJoin adds the token from the environment and the data folder to the configuration.
func completeJoin(c *ServerConfig, findCluster clusterFinder) (err error) {
	readToken(c)
	if c.Layout, err = findCluster(); err != nil {
		return err
	}
	return checkJoin(*c)
}

// checkJoin returns an error if neither the flags nor the data folder name a cluster to join.
func checkJoin(c ServerConfig) error {
	if c.Join.Server != "" || fileExists(c.Layout.Cluster()) {
		return nil
	}
	return fmt.Errorf("%s is no node of a cluster yet: %w", c.Layout.Data, errors.New("`proa token create`, on the server, prints the command that joins"))
}
