package cli

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/proa-project/proa/internal/cluster/lifecycle"
	"github.com/proa-project/proa/internal/config"
	"github.com/proa-project/proa/internal/config/settings"
	"github.com/proa-project/proa/internal/controlplane/membership/enroll"
	"github.com/proa-project/proa/internal/sys/fspath"
)

const joinLong = `
Run "proa token create" on a server to get the complete join command. With a token
from "proa token create --server", the host also becomes a server. A server whose
state is lost or outdated rejoins in the same way, and keeps its volumes.

The URL, token and CA hash are needed only once; afterwards "proa up" starts the node.
The token can also be passed in $` + config.TokenEnv + `.`

func newJoin(findCluster clusterFinder) *cobra.Command {
	var c config.Config
	cmd := &cobra.Command{
		Use:         "join",
		Short:       "Join this host to an existing cluster",
		Long:        "Join this host to an existing cluster, and wait until its node is Ready.\n" + joinLong,
		Example:     "  proa join --server https://192.0.2.10:6443 --token TOKEN --ca-hash sha256:HASH",
		Annotations: declare(changes, needsOwner, createsByDir),
		Args:        cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := completeJoin(&c, findCluster); err != nil {
				return err
			}
			if err := errors.Join(validateFlags(c), exportProxyFlags(cmd.Flags())); err != nil {
				return err
			}
			if _, err := inheritSettings(cmd, &c, nil); err != nil {
				return err
			}
			if err := enroll.CheckRejoin(cmd.Context(), c); err != nil {
				return err
			}
			return up(cmd.Context(), cmd.OutOrStdout(), cmd.ErrOrStderr(), c, serverArguments("agent", c.Layout, cmd.Flags()))
		},
	}
	joinFlags(cmd.Flags(), &c)
	proxyFlags(cmd.Flags())
	serviceFlag(cmd.Flags(), &c)
	return cmd
}

func newAgent(findCluster clusterFinder, run func(context.Context, config.Config) error) *cobra.Command {
	var c config.Config
	cmd := &cobra.Command{
		Use:   "agent",
		Short: "Run a joined node in the foreground",
		Long:  "Run a node of an existing cluster in the foreground. It joins first, if necessary.\n" + joinLong,
		Example: `  proa agent --server https://192.0.2.10:6443 --token TOKEN --ca-hash sha256:HASH
  proa agent                      # after the node has joined`,
		Annotations: declare(changes, needsOwner, createsByDir),
		Args:        cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			c.Flags = flagsOf(cmd)
			if err := completeJoin(&c, findCluster); err != nil {
				return err
			}
			return lifecycle.Foreground(cmd.Context(), &c, run)
		},
	}
	joinFlags(cmd.Flags(), &c)
	secretsFlag(cmd.Flags())
	return cmd
}

func joinFlags(f *pflag.FlagSet, c *config.Config) {
	f.StringVar(&c.Join.Server, "server", "", "URL of the cluster's API server (default: the previous value)")
	f.StringVar(&c.Join.Token, tokenFlag, "", "join token (default: $"+config.TokenEnv+")")
	keepSecret(f, tokenFlag)
	f.Var((*file)(&c.Kubeconfig), "kubeconfig", "when joining as a server, kubeconfig file to add the cluster to (default: the calling user's ~/.kube/config)")
	f.StringVar(&c.Join.CAHash, "ca-hash", "", "hash of the cluster's CA key, as sha256:HASH, used to verify the server")
	nodeFlags(f, c)
	// Add the control plane flags as hidden flags, so that a rejoining server can inherit their saved values, such as
	// the audit policy.
	var server cobra.Command
	serverFlags(&server, c)
	server.Flags().VisitAll(func(flag *pflag.Flag) {
		if f.Lookup(flag.Name) == nil && settings.IsSaved(flag.Name) {
			flag.Hidden = true
			f.AddFlag(flag)
		}
	})
}

func readToken(c *config.Config) {
	if c.Join.Token == "" {
		c.Join.Token = os.Getenv(config.TokenEnv)
	}
	_ = os.Unsetenv(config.TokenEnv)
}

// completeJoin fills in c's data directory and, if --token is unset, reads the join token from the environment.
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
	return fmt.Errorf("%s has not joined a cluster yet: %w", c.Layout.Data, errors.New("run `proa token create` on a server to get the join command"))
}

// tokenFlag names the flag with the join token. See also config.TokenEnv.
const tokenFlag = "token"
