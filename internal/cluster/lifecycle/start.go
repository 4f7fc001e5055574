package lifecycle

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/cluster/operation/service"
	"github.com/proa-project/proa/internal/cluster/placement"
	"github.com/proa-project/proa/internal/cluster/server/safemode"
	"github.com/proa-project/proa/internal/cluster/server/sockets"
	"github.com/proa-project/proa/internal/cluster/server/startup"
	"github.com/proa-project/proa/internal/cluster/state/control"
	"github.com/proa-project/proa/internal/cluster/state/kubeconfig"
	"github.com/proa-project/proa/internal/config"
	"github.com/proa-project/proa/internal/config/persist"
	"github.com/proa-project/proa/internal/config/plan"
	"github.com/proa-project/proa/internal/diagnose/doctor"
	"github.com/proa-project/proa/internal/sys/advice"
	"github.com/proa-project/proa/internal/sys/failure"
	"github.com/proa-project/proa/internal/sys/notice"
	"github.com/proa-project/proa/internal/sys/process"
	"github.com/proa-project/proa/internal/sys/volumelink"
)

// startUntilStable runs `proa ARGS` in the background unless the cluster is already running, and waits until its node
// is Ready. A server that crashes meanwhile is started again, so that repeated crashes trigger safe mode, which pauses
// the failing component.
func startUntilStable(ctx context.Context, progress notice.Func, c config.Config, args, env []string) (control.Status, error) {
	for starts := 1; ; starts++ {
		status, err := startOnce(ctx, progress, c, args, env)
		if !errors.Is(err, startup.ErrExited) || starts == safemode.MaxStarts || !safemode.Crashed(c.Layout.Run) {
			return status, err
		}
		progress.Infof("The server has crashed; starting it again")
	}
}

// checkRequest returns an error for flags that neither a start nor a restart can apply.
func checkRequest(ctx context.Context, c config.Config) error {
	if err := cmp.Or(c.Layout.CheckInputs(), c.CheckPaths()); err != nil {
		return err
	}
	if c.Kubeconfig != "" && c.Kubeconfig != "-" {
		if err := kubeconfig.Check(c.Kubeconfig); err != nil {
			return err
		}
	}
	status, err := control.Dial(c.Layout.Control()).Status(ctx)
	status.APIServer = cmp.Or(status.JoinURL, status.APIServer) // an agent may have failed over
	switch {
	case errors.Is(err, control.ErrNotRunning):
	case err != nil:
		return err
	case status.APIServer == "": // the server is still starting
	case c.Join.Server != "" && status.Kubeconfig != "":
		return advice.Errorf("a server already runs in %s, and %s shows its cluster. "+
			"To join it to that cluster again: %s, then the same command again (pods keep running). "+
			"For another cluster, name another directory with --data-dir, or run %s first",
			c.Layout.Data, advice.See("status"), stopCommand(c.Layout), advice.Run("down --purge"))
	case c.Join.Server != "" && status.APIServer != c.Join.Server:
		return advice.Errorf("a node of the cluster at %s already uses %s. If %s is another address of that cluster: %s, then the same command again (pods keep running). "+
			"For another cluster, choose another directory with --data-dir, or run %s first",
			status.APIServer, c.Layout.Data, c.Join.Server, stopCommand(c.Layout), advice.Run("down --purge"))
	case c.APIPort != 0 && !strings.HasSuffix(status.APIServer, fmt.Sprintf(":%d", c.APIPort)):
		return advice.Errorf("the cluster in %s is already running, with its API server at %s; run %s first to change --api-port",
			c.Layout.Data, status.APIServer, advice.Run("down"))
	}
	return nil
}

// launch starts a server that is not running, as a systemd service if possible.
func launch(ctx context.Context, progress notice.Func, c config.Config, args, env []string) error {
	if err := checkHost(ctx, progress, c); err != nil {
		return err
	}
	if err := separateCopy(ctx, progress, c); err != nil {
		return err
	}
	if err := SaveProxy(progress, c.Layout, false); err != nil {
		return err
	}
	args, err := persist.HideSecrets(c.Layout, args)
	if err == nil {
		err = persist.Request(c.Layout, c.Requested)
	}
	if err != nil {
		return err
	}
	wantsUnit := !c.NoService && c.Plan.Lifetime != plan.Ephemeral
	if unit := service.For(c.Layout); wantsUnit && (unit.Available() || unit.ManagedElsewhere(ctx)) {
		return service.Start(ctx, progress, c.Layout, args, c.Join.Token)
	}
	return startDetached(ctx, progress, c, args, env)
}

func startOnce(ctx context.Context, progress notice.Func, c config.Config, args, env []string) (control.Status, error) {
	client := control.Dial(c.Layout.Control())
	_, err := client.Status(ctx)
	switch {
	case errors.Is(err, control.ErrNotRunning):
		err = launch(ctx, progress, c, args, env)
	case err == nil:
		err = SaveProxy(progress, c.Layout, true)
	}
	if err != nil {
		return control.Status{}, err
	}
	status, err := startup.AwaitReady(ctx, progress, client)
	if errors.Is(err, startup.ErrExited) {
		log := c.Layout.ServerLog()
		if s, known := service.Lookup(ctx, c.Layout); known {
			log = s.Log()
		}
		return control.Status{}, failure.WithLog(fmt.Errorf("%w: run the same command again, which reports the reason", err), log)
	}
	return status, err
}

// checkHost prints the failed preflight checks, and returns an error if there are any.
func checkHost(ctx context.Context, progress notice.Func, c config.Config) error {
	if c.APIOnly {
		return nil
	}
	fatal, port := false, config.APIPortOf(c)
	if c.Plan.Lifetime == plan.Ephemeral || c.Layout.HoldsCluster() && config.PeekCluster(c.Layout).APIPort == 0 {
		// Skip the port check unless --api-port is set. An ephemeral cluster can use any free port. An existing cluster
		// without a saved port has a corrupt cluster.json, which the server will report.
		port = c.APIPort
	}
	if c.Bound().IsValid() { // another process may have the port at another address, and the server reports a conflict
		port = 0
	}
	if sockets.Held(ctx, c.Layout, port) {
		port = 0
	}
	checks := doctor.Checks(doctor.Config{DataDir: c.Layout.Data, Exists: c.Layout.HoldsCluster(), APIPort: port})
	// Run only the fatal checks. `proa doctor` and a failed `proa quickstart` report the others.
	for _, p := range doctor.Run(doctor.Required(checks)) {
		progress.Infof("%s", p)
		fatal = true
	}
	if fatal {
		return process.ErrReported
	}
	return c.Layout.CheckUsable()
}

// abortTimeout is how long a server whose start has failed or was interrupted may take to exit.
const abortTimeout = time.Minute

// startDetached starts the server as a background process in a new session, and
// returns when the node is Ready or the start has failed.
func startDetached(ctx context.Context, progress notice.Func, c config.Config, args, env []string) error {
	cmd, r, err := spawn(c, args, append(slices.Clone(env), config.TokenEnv+"="+c.Join.Token))
	if err != nil {
		return err
	}
	defer r.Close()
	stop := context.AfterFunc(ctx, func() { r.Close() })
	defer stop()
	if err := startup.Follow(progress, r); err != nil {
		// For an ephemeral cluster, return the error without the log path, because the log is deleted on exit.
		if c.Plan.Lifetime == plan.Ephemeral {
			_ = cmd.Process.Signal(syscall.SIGTERM)
			_ = cmd.Wait()
			return err
		}
		_ = cmd.Process.Signal(syscall.SIGTERM) // SIGTERM first, so that the server can roll back an incomplete join
		defer time.AfterFunc(abortTimeout, func() { _ = cmd.Process.Kill() }).Stop()
		_ = cmd.Wait()
		if ctx.Err() != nil {
			return errors.New("interrupted: run the same command again to continue")
		}
		return failure.WithLog(err, c.Layout.ServerLog())
	}
	return cmd.Process.Release()
}

// spawn starts `proa ARGS` in a new session, and returns the pipe on which it reports its progress.
func spawn(c config.Config, args, env []string) (*exec.Cmd, *os.File, error) {
	l := c.Layout
	if err := l.Make(); err != nil {
		return nil, nil, err
	}
	log, err := os.OpenFile(l.ServerLog(), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return nil, nil, fmt.Errorf("open the server's log: %w", err)
	}
	defer log.Close()
	r, w, err := os.Pipe()
	if err != nil {
		return nil, nil, err
	}
	cmd := exec.Command(process.Executable(), args...)
	cmd.Args[0] = "proa"
	cmd.Stdout, cmd.Stderr = log, log
	cmd.ExtraFiles = []*os.File{w}
	cmd.Env = append(placement.Inheritable(env), startup.FDEnv+"=3", volumelink.HostVariable())
	cmd.Dir = "/"
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	// Descriptors inherited from the shell, such as a lock file, must not stay open in the
	// server.
	if unix.CloseRange(3, math.MaxInt32, unix.CLOSE_RANGE_CLOEXEC) != nil {
		process.CloseOnExec()
	}
	err = placement.For(c.Plan).Spawn(c, cmd.Start)
	w.Close()
	if err != nil {
		r.Close()
		return nil, nil, fmt.Errorf("start the server: %w", err)
	}
	return cmd, r, nil
}
