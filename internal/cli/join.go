package cli

import (
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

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
	cmd := &cobra.Command{
		Use:         "join",
		Short:       "Join this host to an existing cluster",
		Long:        "Join this host to an existing cluster, and wait until its node is Ready.\n" + joinLong,
		Example:     "  proa join --server https://192.0.2.10:6443 --token TOKEN --ca-hash sha256:HASH",
		Annotations: declare(changes, needsOwner, createsByDir),
		Args:        cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			r, err := readJoinRequest(cmd, findCluster)
			if err != nil {
				return err
			}
			c, _, err := r.withSaved(cmd)
			if err != nil {
				return err
			}
			if err := enroll.CheckRejoin(cmd.Context(), enroll.Config{Layout: c.Layout, Join: c.Join}); err != nil {
				return err
			}
			return up(cmd.Context(), cmd.OutOrStdout(), cmd.ErrOrStderr(), c, serverArguments("agent", c))
		},
	}
	settings.AddFlags(cmd.Flags(), settings.JoinCommand)
	return cmd
}

func newAgent(findCluster clusterFinder, run config.RunFunc) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "agent",
		Short: "Run a joined node in the foreground",
		Long:  "Run a node of an existing cluster in the foreground. It joins first, if necessary.\n" + joinLong,
		Example: `  proa agent --server https://192.0.2.10:6443 --token TOKEN --ca-hash sha256:HASH
  proa agent                      # after the node has joined`,
		Annotations: declare(changes, needsOwner, createsByDir),
		Args:        cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			r, err := readJoinRequest(cmd, findCluster)
			if err != nil {
				return err
			}
			return lifecycle.Foreground(cmd.Context(), r.Config, run)
		},
	}
	settings.AddFlags(cmd.Flags(), settings.AgentCommand)
	secretsFlag(cmd.Flags())
	return cmd
}

// readJoinRequest is readRequest with the layout and, unless --token is set, the join token from the environment.
func readJoinRequest(cmd *cobra.Command, findCluster clusterFinder) (request, error) {
	token := os.Getenv(config.TokenEnv)
	_ = os.Unsetenv(config.TokenEnv)
	r, err := readRequest(cmd)
	if err == nil && r.Join.Token == "" {
		delete(r.values, tokenFlag)
		r, err = r.over(settings.Values{tokenFlag: {token}})
	}
	if err == nil {
		r.Layout, err = findCluster()
	}
	if err != nil {
		return r, err
	}
	return r, checkJoin(r.Config)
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
