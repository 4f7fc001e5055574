package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/proa-project/proa/internal/cli/command"
	"github.com/proa-project/proa/internal/cluster/access/userconfig"
	"github.com/proa-project/proa/internal/cluster/state/kubeconfig"
	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/controlplane/credentials"
	"github.com/proa-project/proa/internal/controlplane/pki"
	"github.com/proa-project/proa/internal/sys/failure"
)

func (h owner) Kubeconfig(ctx context.Context, opts command.KubeconfigOptions, _ []string) error {
	l := h.layout
	if err := checkServer(l); err != nil {
		return err
	}
	own, err := kubeconfig.Read(l.Kubeconfig(), l.Data)
	if err != nil {
		return err
	}
	urls, err := userconfig.ServerURLs(l, own.Server, opts.Server, currentServers(ctx, l))
	if err != nil {
		return err
	}
	if shared := floatingURL(ctx, l, own.Server); shared != "" && opts.Server == "" {
		urls = slices.Insert(urls, 0, shared)
	}
	groups := opts.Groups
	if opts.IsAdmin() && !slices.Contains(groups, pki.AdminGroup) {
		groups = append(groups, pki.AdminGroup)
	}
	access, err := userconfig.Issue(ctx, l, credentials.UserRequest{User: opts.User, Groups: groups, TTL: opts.TTL})
	if errors.Is(err, userconfig.ErrPending) {
		fmt.Fprintln(h.progress, "Warning:", err)
	} else if err != nil {
		return err
	}
	text, err := kubeconfig.Remote(access, urls)
	if err != nil {
		return err
	}
	if len(groups) == 0 {
		fmt.Fprintf(h.progress, "%q has only the permissions that role bindings give that user. For an administrator, add --admin\n", opts.User)
	}
	_, err = h.out.Write(text)
	return err
}

// checkServer returns an error if this host is not one of the cluster's servers.
func checkServer(l layout.Layout) error {
	err := userconfig.UseCluster(l)
	if err == nil && !l.HoldsCluster() {
		return failure.NoCluster("there is no cluster in %s: run this command on a server", l.Data)
	}
	return err
}
