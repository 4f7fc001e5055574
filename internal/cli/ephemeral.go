package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/config/layout"
)

// An ephemeral cluster has its data folder in memory. It ends with the process that asked
// for it, and nothing of it is left then.
//
//	proa up --ephemeral ─▶ makeEphemeral ─▶ proa server --ephemeral-parent=PID ─▶ runEphemeral
//	proa server --ephemeral ─▶ makeEphemeral ───────────────────────────────────▶ runEphemeral

// parentFlag tells a server of `proa up --ephemeral` which process it ends with.
const parentFlag = "ephemeral-parent"

var errAPIOnly = errors.New("--api-only works with --ephemeral")

func ephemeralFlags(f *pflag.FlagSet, c *ServerConfig) {
	f.BoolVar(&c.Ephemeral, "ephemeral", false, "keep the cluster in memory, print its kubeconfig, and delete it when the calling process ends")
	f.BoolVar(&c.APIOnly, "api-only", false, "with --ephemeral: run API server and etcd without a node; needs no root")
}

// makeEphemeral creates the data folder of an ephemeral cluster and settles its parent.
func makeEphemeral(progress io.Writer, c *ServerConfig) error {
	if os.Geteuid() != 0 && !c.APIOnly {
		return fmt.Errorf("%w; or run the API without a node: --api-only", errNotRoot)
	}
	caller, err := callingProcess()
	if err != nil {
		return fmt.Errorf("--ephemeral: %w", err)
	}
	dir := c.Layout.Data
	if isDefaultFolder(dir) {
		dir, err = os.MkdirTemp("", "proa-")
	} else {
		err = makeEmpty(dir)
	}
	if err != nil {
		return fmt.Errorf("data folder of --ephemeral: %w", err)
	}
	if c.Layout, err = layout.For(dir); err != nil {
		return err
	}
	if err := unix.Mount(layout.EphemeralSource, dir, "tmpfs", 0, "mode=0700"); err != nil && !c.APIOnly {
		return errors.Join(fmt.Errorf("mount a file system in memory at %s: %w", dir, err), os.Remove(dir))
	}
	c.Parent, c.NoService = caller.pid, true
	fmt.Fprintf(progress, "the cluster in %s ends with process %d (%s)\n", dir, caller.pid, caller.Name)
	return nil
}

// makeEmpty makes sure that the folder is there, and holds nothing that would be deleted
// with the cluster.
func makeEmpty(dir string) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	if entries, err := os.ReadDir(dir); err != nil || len(entries) > 0 {
		return errors.Join(err, fmt.Errorf("%s is not empty", dir))
	}
	return nil
}

// deleteEphemeral removes the data folder, and the run folder that an API server alone leaves. It does nothing if they are gone
// already.
func deleteEphemeral(c ServerConfig) error {
	dir := c.Layout.Data
	err := unix.Unmount(dir, unix.MNT_DETACH)
	if c.APIOnly { // its folder may be an ordinary one
		return errors.Join(os.RemoveAll(dir), os.RemoveAll(c.Layout.Run))
	}
	if err != nil && !errors.Is(err, unix.EINVAL) && !errors.Is(err, unix.ENOENT) {
		return fmt.Errorf("unmount %s: %w", dir, err)
	}
	if err := os.Remove(dir); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}

// upEphemeral starts an ephemeral cluster in the background.
func upEphemeral(cmd *cobra.Command, c ServerConfig) error {
	ctx, progress := cmd.Context(), cmd.ErrOrStderr()
	if err := makeEphemeral(progress, &c); err != nil {
		return err
	}
	if c.Kubeconfig == "" {
		c.Kubeconfig = "-"
	}
	args := append(serverArguments("server", c.Layout, cmd.Flags()), fmt.Sprintf("--%s=%d", parentFlag, c.Parent))
	err := up(ctx, cmd.OutOrStdout(), progress, c, args)
	if err == nil {
		return nil
	}
	return errors.Join(err, stop(context.WithoutCancel(ctx), c.Layout), deleteEphemeral(c))
}

// serveEphemeral runs an ephemeral cluster in the foreground. If no `proa up` has started it,
// it prints the kubeconfig when it is ready, and then closes standard output.
func serveEphemeral(cmd *cobra.Command, findCluster clusterFinder, c ServerConfig, servers Servers) (err error) {
	// A pipe to the parent breaks with it. With a handler for SIGPIPE, writes to it fail, and this
	// process lives on to delete the cluster.
	signal.Notify(make(chan os.Signal, 1), unix.SIGPIPE)
	if c.Layout, err = findCluster(); err != nil {
		return err
	}
	prints := c.Parent == 0 && (c.Kubeconfig == "" || c.Kubeconfig == "-")
	if c.Parent == 0 {
		if err := makeEphemeral(cmd.ErrOrStderr(), &c); err != nil {
			return err
		}
	}
	foundCluster := func() (layout.Layout, error) { return c.Layout, nil }
	return runForeground(cmd.Context(), foundCluster, &c, func(ctx context.Context, c ServerConfig) error {
		report := c.Ready
		c.Ready = func() {
			report()
			if !prints {
				return
			}
			if err := errors.Join(printKubeconfig(os.Stdout, c.Layout), closeOutput()); err != nil {
				slog.Error("The kubeconfig was not printed", "err", err)
			}
		}
		return runEphemeral(ctx, c, servers)
	})
}

// closeOutput ends standard output for its reader. The descriptor stays in use, so that no
// other file gets it.
func closeOutput() error {
	null, err := os.OpenFile(os.DevNull, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	defer null.Close()
	return unix.Dup3(int(null.Fd()), int(os.Stdout.Fd()), 0)
}

// runEphemeral runs a server until its parent ends, and deletes the cluster.
func runEphemeral(ctx context.Context, c ServerConfig, servers Servers) (err error) {
	ctx, cancel, err := untilProcessEnds(ctx, c.Parent)
	if err != nil {
		return err
	}
	defer cancel()
	if c.APIPort == 0 {
		if c.Listener, err = net.Listen("tcp", listenAddress(c)); err != nil {
			return err
		}
		c.APIPort = c.Listener.Addr().(*net.TCPAddr).Port
	}
	if c.Node.ManifestPath == "" { // the machine's static pods are of its lasting cluster
		c.Node.ManifestPath = filepath.Join(c.Layout.Data, "manifests")
	}
	err = servers.All(ctx, c)
	ctx = context.WithoutCancel(ctx)
	contexts, listErr := rememberedFiles(c.Layout)
	err = errors.Join(err, listErr)
	if !c.APIOnly {
		err = errors.Join(err, servers.Clean(ctx, c.Layout, true))
	}
	var problems strings.Builder
	removeContexts(ctx, io.Discard, &problems, c.Layout, contexts)
	if problems.Len() > 0 {
		err = errors.Join(err, errors.New(strings.TrimSpace(problems.String())))
	}
	return errors.Join(err, deleteEphemeral(c))
}

func listenAddress(c ServerConfig) string {
	if c.APIOnly {
		return "127.0.0.1:0"
	}
	return ":0"
}
