package lifecycle

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/cluster/datadir"
	"github.com/proa-project/proa/internal/cluster/rootless"
	"github.com/proa-project/proa/internal/cluster/service"
	"github.com/proa-project/proa/internal/config"
	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/diagnose/doctor"
	"github.com/proa-project/proa/internal/sys/process"
)

// The hidden commands through which proa enters and holds the namespaces of a rootless cluster.
const (
	RootlessRunCommand    = "rootless-run"
	RootlessHoldCommand   = "rootless-hold"
	RootlessBrokerCommand = "rootless-sockets"
)

// StartRootless runs a command that starts the cluster's server in the background.
func StartRootless(ctx context.Context, progress io.Writer, c config.Config) error {
	config, err := checkRootless(progress, c)
	if err != nil {
		return err
	}
	if err := RunRootless(ctx, c.Layout, config, portFlag(c)...); err != nil {
		return err
	}
	if rootless.ManagedBySystemd() && !rootless.Lingers() {
		fmt.Fprintln(progress, "The cluster stops when you log out. To keep it running and start it at boot, run: loginctl enable-linger")
	}
	return nil
}

// ExecRootless execs the server inside the rootless namespaces. It does not fork, because systemd tracks a service by
// its PID.
func ExecRootless(progress io.Writer, c config.Config) error {
	config, err := checkRootless(progress, c)
	if err != nil {
		return err
	}
	command, err := rootlessCommand(c.Layout, config, portFlag(c))
	if err != nil {
		return err
	}
	binary, err := exec.LookPath(command[0])
	if err != nil {
		return err
	}
	return unix.Exec(binary, command, os.Environ())
}

// portFlag returns the --api-port flag, if a port is set. It passes an automatically chosen port on to the command that
// is re-executed in the rootless namespaces.
func portFlag(c config.Config) []string {
	if c.APIPort == 0 {
		return nil
	}
	return []string{fmt.Sprint("--api-port=", c.APIPort)}
}

// checkRootless prints the failed preflight checks of a rootless cluster. If there are none, it
// returns the configuration of the server's namespaces.
func checkRootless(progress io.Writer, c config.Config) (rootless.Config, error) {
	if datadir.NeedsRoot(c.Layout) {
		return rootless.Config{}, process.ErrNotRoot
	}
	config := rootless.Config{Lifetime: rootless.Lasting, APIPort: config.APIPortOf(c), NodePorts: c.NodePorts.String()}
	if c.IsIsolated() {
		if len(c.APIAddresses()) > 1 { // pasta forwards a port from one address
			return config, errors.New("--api-address: the API server of a rootless cluster listens at 127.0.0.1 or 0.0.0.0")
		}
		config.OnlyAPIAt = c.APIAddresses()[0]
	}
	if namespacesOf(c.Layout, config).Exist() {
		return config, nil
	}
	fatal := false
	for _, p := range doctor.Run(doctor.RootlessChecks(config.APIPort)) {
		if p.Fatal() {
			fmt.Fprintln(progress, p)
			fatal = true
		}
	}
	if fatal {
		return config, process.ErrReported
	}
	return config, nil
}

// namespacesOf returns c with the cluster's directories and the current user ID filled in.
func namespacesOf(l layout.Layout, c rootless.Config) rootless.Config {
	c.Data, c.Run, c.User = l.Data, l.UserRun(), os.Getuid()
	return c
}

// rootlessCommand returns a command that reruns this process's command line as root in the cluster's namespaces.
func rootlessCommand(l layout.Layout, c rootless.Config, flags []string) ([]string, error) {
	if err := l.CheckFree(l.UserRun()); err != nil {
		return nil, err
	}
	encoded, err := json.Marshal(namespacesOf(l, c))
	if err != nil {
		return nil, err
	}
	binary := process.Executable()
	again := slices.Concat([]string{binary}, os.Args[1:], flags)
	if !slices.Contains(again, l.Data) { // --data-dir was relative or omitted
		again = slices.Insert(again, 1, "--data-dir", l.Data)
	}
	if path, err := exec.LookPath("proa"); err == nil && path == binary {
		again[0] = "proa" // messages that suggest commands then use the short name
	}
	return rootless.InScope(append([]string{binary, RootlessRunCommand, string(encoded)}, again...), service.For(l).Name), nil
}

// RunRootless runs the command line of this process again with additional flags, as root in the cluster's user namespace.
func RunRootless(ctx context.Context, l layout.Layout, c rootless.Config, flags ...string) error {
	command, err := rootlessCommand(l, c, flags)
	if err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = os.Stdin, os.Stdout, os.Stderr
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	return process.ExitCodeOf(cmd.Run())
}
