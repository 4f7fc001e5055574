package lifecycle

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/cluster/datadir"
	"github.com/proa-project/proa/internal/cluster/host"
	"github.com/proa-project/proa/internal/cluster/template"
	"github.com/proa-project/proa/internal/cluster/userconfig"
	"github.com/proa-project/proa/internal/config"
	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/sys/process"
)

// StartEphemeral creates the data directory of an ephemeral cluster, and calls start to run its server in the
// background. The cluster is deleted if start fails.
func StartEphemeral(ctx context.Context, progress io.Writer, c config.Config, start func(ctx context.Context, c config.Config, parent int) error) error {
	l, err := createEphemeral(ctx, progress, c)
	if err != nil {
		return err
	}
	defer l.file.Close()
	c.Layout = l.Layout
	// Stop when the server does, rather than write to a directory that it has deleted.
	starting, cancel, err := process.UntilExit(ctx, l.Caller.PID)
	if err == nil {
		defer cancel()
		err = start(starting, c, l.Caller.PID)
	}
	if err == nil {
		return nil
	}
	ctx = context.WithoutCancel(ctx)
	return errors.Join(err, stopServer(ctx, c.Layout), l.takeOver(ctx))
}

// createEphemeral creates the lease and the in-memory data directory of an ephemeral cluster. The lease names that
// directory, and the caller whose exit deletes it.
func createEphemeral(ctx context.Context, progress io.Writer, c config.Config) (*lease, error) {
	if os.Geteuid() != 0 && !c.APIOnly {
		return nil, fmt.Errorf("%w; or run the API without a node: --api-only", process.ErrNotRoot)
	}
	caller, err := process.Caller()
	if err != nil {
		return nil, fmt.Errorf("--ephemeral: %w", err)
	}
	SweepEphemeral(ctx, progress)
	dir, mkdir := c.Layout.Data, os.MkdirAll
	if datadir.NameOf(dir) == datadir.DefaultName {
		dir, mkdir = temporaryDir(), os.Mkdir
	}
	c.Layout, err = layout.For(dir)
	if err := cmp.Or(ctx.Err(), err, checkEmpty(dir)); err != nil {
		return nil, fmt.Errorf("data directory for --ephemeral: %w", err)
	}
	l := newLease(c, caller.PID)
	if err := l.create(leasePath(c.Layout)); err != nil {
		return nil, fmt.Errorf("register the ephemeral cluster in %s: %w", dir, err)
	}
	if err = mkdir(dir, 0o700); err == nil {
		err = mountData(c)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("data directory for --ephemeral: %w", err), l.remove(), l.file.Close())
	}
	fmt.Fprintf(progress, "the cluster in %s stops when process %d (%s) exits\n", dir, caller.PID, caller.Name)
	return l, nil
}

// joinEphemeral takes the lease for a server that was given its parent. If that was not done by `proa up`, there is no
// lease and no tmpfs yet, and the data stays on disk.
func joinEphemeral(c config.Config, parent int) (*lease, error) {
	l, err := joinLease(leasePath(c.Layout), parent)
	if !errors.Is(err, fs.ErrNotExist) || !identify(parent).isRunning() {
		return l, err
	}
	if err := checkEmpty(c.Layout.Data); err != nil {
		return nil, fmt.Errorf("data directory for --%s: %w", ParentFlag, err)
	}
	if err := markOnDisk(c.Layout); err != nil {
		return nil, err
	}
	l = newLease(c, parent)
	return l, l.create(leasePath(c.Layout))
}

func newLease(c config.Config, caller int) *lease {
	return &lease{Layout: c.Layout, APIOnly: c.APIOnly, Caller: identify(caller), Creator: identify(os.Getpid()), Network: namespaceOf("self", "net")}
}

// temporaryDir returns a random path for a data directory.
func temporaryDir() string {
	for {
		dir := filepath.Join(os.TempDir(), "proa-"+strings.ToLower(rand.Text()[:10]))
		if l, err := layout.For(dir); err != nil || !host.Collides(l) {
			return dir
		}
	}
}

// mountData mounts a tmpfs at the data directory. An API-only cluster can do without one.
func mountData(c config.Config) error {
	dir := c.Layout.Data
	err := unix.Mount(layout.EphemeralSource, dir, "tmpfs", 0, "mode=0700")
	switch {
	case err == nil:
		return nil
	case c.APIOnly:
		return markOnDisk(c.Layout)
	}
	return errors.Join(fmt.Errorf("mount tmpfs at %s: %w", dir, err), os.Remove(dir))
}

// checkEmpty returns an error if dir has contents, which would be deleted with the cluster.
func checkEmpty(dir string) error {
	entries, err := os.ReadDir(dir)
	switch {
	case len(entries) > 0:
		return fmt.Errorf("%s is not empty", dir)
	case errors.Is(err, fs.ErrNotExist):
		return nil
	}
	return err
}

// Parent describes the process whose exit deletes an ephemeral cluster.
type Parent struct {
	PID int // 0 selects the caller of this process
	// ReadsKubeconfig requests the kubeconfig on standard output, which is then closed, once the cluster is ready.
	ReadsKubeconfig bool
}

// ServeEphemeral runs an ephemeral cluster in the foreground.
func ServeEphemeral(ctx context.Context, progress io.Writer, c config.Config, parent Parent, run config.RunFunc) error {
	// Pipes to the parent break when it exits. With a SIGPIPE handler, writes to them fail instead of killing this
	// process, so it can still delete the cluster.
	signal.Notify(make(chan os.Signal, 1), unix.SIGPIPE)
	var l *lease
	var err error
	if parent.PID == 0 {
		l, err = createEphemeral(ctx, progress, c)
	} else {
		l, err = joinEphemeral(c, parent.PID)
	}
	if err != nil {
		return err
	}
	defer l.file.Close()
	c.Layout = l.Layout
	if err := enterCopy(ctx, progress, c, "--data-dir="+c.Layout.Data, fmt.Sprintf("--%s=%d", ParentFlag, l.Caller.PID)); err != nil {
		return errors.Join(err, l.deleteCluster(context.WithoutCancel(ctx)))
	}
	return Foreground(ctx, c, func(ctx context.Context, c config.Config, hooks config.Hooks) error {
		report := hooks.Ready
		hooks.Ready = func() {
			report()
			if !parent.ReadsKubeconfig {
				return
			}
			if err := errors.Join(template.AwaitPods(ctx, progress, c.Layout), userconfig.Print(ctx, os.Stdout, KubeconfigTarget(c)), closeOutput()); err != nil {
				slog.Error("Failed to print the kubeconfig", "err", err)
			}
		}
		return errors.Join(runEphemeral(ctx, c, hooks, l.Caller.PID, run), l.deleteCluster(context.WithoutCancel(ctx)))
	})
}

// closeOutput signals EOF to the reader of standard output. It redirects the descriptor to /dev/null, so that no other
// file reuses the number.
func closeOutput() error {
	null, err := os.OpenFile(os.DevNull, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	defer null.Close()
	return unix.Dup3(int(null.Fd()), int(os.Stdout.Fd()), 0)
}

// runEphemeral runs a server until its parent exits.
func runEphemeral(ctx context.Context, c config.Config, hooks config.Hooks, parent int, run config.RunFunc) (err error) {
	ctx, cancel, err := process.UntilExit(ctx, parent)
	if err != nil {
		return err
	}
	defer cancel()
	if c.APIPort == 0 && !template.HasNamespaces(c) {
		if hooks.Listener, err = net.Listen("tcp", listenAddress(c)); err != nil {
			return err
		}
		c = c.WithAPIPort(hooks.Listener.Addr().(*net.TCPAddr).Port)
	}
	return template.Serve(ctx, c, hooks, run)
}

func listenAddress(c config.Config) string {
	if c.APIOnly {
		return "127.0.0.1:0"
	}
	return ":0"
}
