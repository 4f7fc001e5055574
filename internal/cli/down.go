package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/proa-project/proa/internal/cluster/control"
	"github.com/proa-project/proa/internal/config/layout"
)

func newDown(findCluster clusterFinder, clean func(context.Context, layout.Layout, bool) error) *cobra.Command {
	var purge bool
	cmd := &cobra.Command{
		Use:   "down",
		Short: "Stop the cluster and everything that runs in it",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			l, err := findCluster()
			if err != nil {
				return err
			}
			return down(cmd.Context(), cmd.OutOrStdout(), cmd.ErrOrStderr(), l, clean, purge)
		},
	}
	cmd.Flags().BoolVar(&purge, "purge", false, "remove the data folder too")
	return cmd
}

func down(ctx context.Context, out, progress io.Writer, l layout.Layout, clean func(context.Context, layout.Layout, bool) error, purge bool) error {
	if os.Geteuid() != 0 {
		return errNotRoot
	}
	if !fileExists(l.Run) && !fileExists(l.Data) {
		fmt.Fprintf(out, "there is no cluster in %s\n", l.Data)
		return nil
	}
	if purge {
		leave(ctx, progress, l)
	}
	work := func() error {
		if err := errors.Join(stopService(ctx, l), stop(ctx, l)); err != nil {
			return err
		}
		return clean(ctx, l, purge)
	}
	contexts, err := rememberedFiles(l)
	if err != nil {
		fmt.Fprintf(progress, "The kubeconfig files with this cluster are not known: %v\n", err)
	}
	if err := withNotice(progress, "Stopping", work); err != nil {
		return err
	}
	if purge {
		defer removeContexts(ctx, out, progress, l, contexts)
	}
	switch {
	case !purge:
		fmt.Fprintf(out, "stopped; the cluster's state stays in %s\n", l.Data)
	case fileExists(l.Data):
		fmt.Fprintf(out, "stopped; %s is emptied\n", l.Data)
	default:
		fmt.Fprintf(out, "stopped; %s is removed\n", l.Data)
	}
	return nil
}

// leave takes a server out of a cluster with several.
func leave(ctx context.Context, progress io.Writer, l layout.Layout) {
	client := control.Dial(l.Control())
	status, err := client.Status(ctx)
	if err == nil && status.Ready && len(status.Servers) < 2 {
		return
	}
	if err != nil || !status.Ready {
		if fileExists(filepath.Join(l.PKI(), "etcd-ca.key")) {
			fmt.Fprintf(progress, "If the cluster has other servers, they still count this one: run `kubectl delete node %s` there\n", cmp.Or(keptSettings(l).Node, "NODE"))
		}
		return
	}
	if err := client.Leave(ctx); err != nil {
		fmt.Fprintf(progress, "The other servers still count this one: run `kubectl delete node %s` there (%v)\n", status.Node, err)
	}
}

func fileExists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// stopTimeout bounds the wait for the server to exit. It is generous because an emulated
// machine is up to 30 times slower than a real one.
const stopTimeout = 5 * time.Minute

// stop stops the server, if one runs, and waits until it has exited.
func stop(ctx context.Context, l layout.Layout) error {
	client := control.Dial(l.Control())
	err := client.Stop(ctx)
	if errors.Is(err, control.ErrNotRunning) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("stop the server: %w", err)
	}
	ctx, cancel := context.WithTimeout(ctx, stopTimeout)
	defer cancel()
	for {
		status, err := client.Status(ctx)
		if errors.Is(err, control.ErrNotRunning) {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("the server (PID %d) does not stop; see %s", status.PID, l.ServerLog())
		case <-time.After(20 * time.Millisecond):
		}
	}
}
