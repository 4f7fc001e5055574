package cli

import (
	"context"
	"fmt"
	"time"

	"k8s.io/client-go/rest"

	"github.com/proa-project/proa/internal/cli/command"
	"github.com/proa-project/proa/internal/cluster/access/userconfig"
	"github.com/proa-project/proa/internal/cluster/operation/localnode"
	"github.com/proa-project/proa/internal/cluster/placement"
	"github.com/proa-project/proa/internal/cluster/state/control"
	"github.com/proa-project/proa/internal/cluster/state/kubeconfig"
	"github.com/proa-project/proa/internal/config/plan"
	"github.com/proa-project/proa/internal/controlplane/membership/join"
	"github.com/proa-project/proa/internal/controlplane/pki"
)

func (h owner) TokenCreate(ctx context.Context, opts command.TokenCreateOptions, args []string) error {
	server := opts.Server
	forServer := server == command.AsServer && len(args) == 0
	switch {
	case len(args) == 1: // --server URL
		server = args[0]
	case forServer, server == "":
		server = opts.URL
	}
	if err := userconfig.UseCluster(h.layout); err != nil {
		return err
	}
	if localnode.Exist(h.layout) {
		return localnode.ErrNoOtherHosts
	}
	config, err := kubeconfig.Source{File: h.layout.Kubeconfig()}.Config()
	if err != nil {
		return err
	}
	if server == "" {
		server = floatingURL(ctx, h.layout, config.Host)
	}
	if server == "" {
		if server, err = userconfig.ExternalURL(h.layout, config.Host); err != nil {
			return err
		}
	}
	var settings []byte
	if forServer {
		if settings, err = control.Dial(h.layout.Control()).ServerSettings(ctx); err != nil {
			return err
		}
	}
	joinCommand, err := createToken(ctx, config, server, opts.TTL, settings)
	if err != nil {
		return err
	}
	fmt.Fprintf(h.progress, "%s\n\n", joinNotice(placement.Existing(h.layout).Plan, opts.TTL))
	fmt.Fprintln(h.out, joinCommand)
	return nil
}

// joinNotice returns the text above the join command. A cluster that no host can join still gets the command, because
// its token has other uses.
func joinNotice(p plan.Plan, ttl time.Duration) string {
	var kind string
	switch {
	case p.Placement == plan.UserNamespace:
		kind = "a rootless"
	case p.Origin == plan.Template:
		kind = "a copied"
	case p.Isolated:
		kind = "an isolated"
	default:
		return fmt.Sprintf("On the other host, as root, within %s:", shortDuration(ttl))
	}
	return fmt.Sprintf("Warning: other hosts cannot join %s cluster; `proa node add` adds a node on this host.\n"+
		"The token below is valid for %s, for other uses:", kind, shortDuration(ttl))
}

// createToken creates a join token and returns the join command. If server settings are given, the token joins a server;
// otherwise it joins an agent.
func createToken(ctx context.Context, config *rest.Config, server string, ttl time.Duration, settings []byte) (string, error) {
	if ttl <= 0 {
		return "", fmt.Errorf("--ttl %v: must be a positive duration, such as 24h", ttl)
	}
	ca, err := pki.ParsePEM(config.CAData)
	if err != nil {
		return "", fmt.Errorf("CA of the kubeconfig: %w", err)
	}
	token, err := join.CreateToken(ctx, config, ttl, settings)
	if err != nil {
		return "", err
	}
	return fmt.Sprintf("proa join --server %s --token %s --ca-hash %s", server, token, pki.CertHash(ca)), nil
}

// shortDuration formats whole hours as 24h instead of 24h0m0s.
func shortDuration(d time.Duration) string {
	if d%time.Hour == 0 {
		return fmt.Sprintf("%dh", d/time.Hour)
	}
	return d.Round(time.Second).String()
}
