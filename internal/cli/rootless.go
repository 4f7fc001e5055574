package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/cluster/rootless"
	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/diagnose/doctor"
	"github.com/proa-project/proa/internal/runtime/images"
)

// The cluster of an ordinary user runs in namespaces in which that user is root (package rootless).
// Commands that take root run again there, with the same arguments:
//
//	proa up ─▶ systemd-run --user --scope ─▶ proa rootless-run ─▶ proa up, as root

// userFolder returns the data folder of a cluster that an ordinary user has started without --data-dir;
// "" if this process is the machine's root.
func userFolder() string {
	if os.Geteuid() == 0 && !rootless.Inside() {
		return ""
	}
	data := os.Getenv("XDG_DATA_HOME")
	if !filepath.IsAbs(data) { // the specification wants others to be ignored
		home, err := os.UserHomeDir()
		if err != nil {
			return ""
		}
		data = filepath.Join(home, ".local", "share")
	}
	return filepath.Join(data, "proa")
}

// defaultFolder returns the data folder of commands without --data-dir: for an ordinary user the own one,
// unless only the machine's is there.
func defaultFolder() string {
	own := userFolder()
	if own == "" || !fileExists(own) && fileExists(layout.DefaultData) {
		return layout.DefaultData
	}
	return own
}

// isDefaultFolder reports whether commands find the data folder without --data-dir.
func isDefaultFolder(data string) bool {
	if data == layout.DefaultData {
		return true
	}
	own := userFolder()
	if own == "" {
		return false
	}
	l, err := layout.For(own) // a home may be behind a symbolic link
	return err == nil && data == l.Data
}

// withRootless has a command that needs root run in the user's namespaces if the caller is not root.
func withRootless(cmd *cobra.Command, findCluster clusterFinder, lifetime rootless.Lifetime) *cobra.Command {
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if os.Geteuid() == 0 || slices.ContainsFunc([]string{"ephemeral", "api-only", parentFlag}, cmd.Flags().Changed) {
			return run(cmd, args)
		}
		l, err := findCluster()
		if err != nil {
			return err
		}
		if l.Data == layout.DefaultData {
			return errNotRoot
		}
		if lifetime != rootless.Lasting {
			if lifetime == rootless.Ending && !fileExists(l.Data) {
				fmt.Fprintf(cmd.OutOrStdout(), "there is no cluster in %s\n", l.Data)
				return nil
			}
			return runAsRoot(cmd.Context(), l, rootless.Config{Lifetime: lifetime})
		}
		c := ServerConfig{Layout: l}
		c.APIPort, _ = cmd.Flags().GetInt("api-port") // not every command has it
		if cmd.Name() == "server" {
			return becomeServer(cmd.ErrOrStderr(), c)
		}
		return startAsRoot(cmd.Context(), cmd.ErrOrStderr(), c)
	}
	return cmd
}

// startAsRoot runs a command that starts the cluster's server in the background.
func startAsRoot(ctx context.Context, progress io.Writer, c ServerConfig) error {
	config, err := checkRootless(progress, c)
	if err != nil {
		return err
	}
	if err := runAsRoot(ctx, c.Layout, config); err != nil {
		return err
	}
	if rootless.ManagedBySystemd() && !rootless.Lingers() {
		fmt.Fprintln(progress, "The cluster ends when you log out. To keep it, and to have it start at boot: loginctl enable-linger")
	}
	return nil
}

// becomeServer replaces this process by the server in the namespaces: systemd knows a service by its PID.
func becomeServer(progress io.Writer, c ServerConfig) error {
	config, err := checkRootless(progress, c)
	if err != nil {
		return err
	}
	command, err := commandAsRoot(c.Layout, config)
	if err != nil {
		return err
	}
	program, err := exec.LookPath(command[0])
	if err != nil {
		return err
	}
	return unix.Exec(program, command, os.Environ())
}

// checkRootless prints what keeps this machine from running a user's cluster, and returns an error if there is
// anything, or else the namespaces for its server.
func checkRootless(progress io.Writer, c ServerConfig) (rootless.Config, error) {
	config := rootless.Config{Lifetime: rootless.Lasting, APIPort: apiPortOf(c)}
	if namespacesOf(c.Layout, config).Exist() {
		return config, nil
	}
	fatal := false
	for _, p := range doctor.Run(rootlessChecks(config.APIPort)) {
		if p.Fatal() {
			fmt.Fprintln(progress, p)
			fatal = true
		}
	}
	if fatal {
		return config, errSilent
	}
	return config, nil
}

// namespacesOf completes the configuration of a cluster's namespaces.
func namespacesOf(l layout.Layout, c rootless.Config) rootless.Config {
	c.Data, c.Run, c.User = l.Data, l.UserRun(), os.Getuid()
	return c
}

const (
	rootlessRun  = "rootless-run"
	rootlessHold = "rootless-hold"
)

// commandAsRoot returns what runs the command line of this process again, as root in the cluster's namespaces.
func commandAsRoot(l layout.Layout, c rootless.Config) ([]string, error) {
	encoded, err := json.Marshal(namespacesOf(l, c))
	if err != nil {
		return nil, err
	}
	program := ownProgram()
	again := append([]string{program}, os.Args[1:]...)
	if !slices.Contains(again, l.Data) { // the folder is a relative one, or the usual one
		again = slices.Insert(again, 1, "--data-dir", l.Data)
	}
	if path, err := exec.LookPath("proa"); err == nil && path == program {
		again[0] = "proa" // as suggested commands should name it
	}
	return rootless.InScope(append([]string{program, rootlessRun, string(encoded)}, again...), serviceOf(l).unit), nil
}

// runAsRoot runs that command.
func runAsRoot(ctx context.Context, l layout.Layout, c rootless.Config) error {
	command, err := commandAsRoot(l, c)
	if err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = os.Stdin, os.Stdout, os.Stderr
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	return exitCodeOf(cmd.Run())
}

// exitCodeOf turns the error of a command that has printed its own messages into its exit code for this process.
func exitCodeOf(err error) error {
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.ExitCode() > 0 {
		return exitCode(exit.ExitCode())
	}
	return err
}

// newRootlessCommands makes the hidden commands that runAsRoot and package rootless call.
func newRootlessCommands() []*cobra.Command {
	config := func(args []string) (c rootless.Config, err error) {
		if len(args) == 0 {
			return c, errors.New("want a configuration")
		}
		c.Holder = []string{ownProgram(), rootlessHold, args[0]}
		return c, json.Unmarshal([]byte(args[0]), &c)
	}
	return []*cobra.Command{
		{
			Use: rootlessRun, Hidden: true, DisableFlagParsing: true,
			RunE: func(cmd *cobra.Command, args []string) error {
				c, err := config(args)
				if err != nil {
					return err
				}
				return exitCodeOf(rootless.Run(cmd.Context(), c, args[1:]))
			},
		},
		{
			Use: rootlessHold, Hidden: true, DisableFlagParsing: true,
			RunE: func(_ *cobra.Command, args []string) error {
				c, err := config(args)
				if err != nil {
					return err
				}
				if len(args) == 1 {
					return rootless.Separate(append(c.Holder, "separated"))
				}
				return errors.Join(rootless.Hold(c), errSilent)
			},
		},
	}
}

// imagesWithRootless has the image commands run in the user's namespaces if the caller is not root and no server
// runs that could do their work.
func imagesWithRootless(group *cobra.Command, findCluster clusterFinder) *cobra.Command {
	for _, sub := range group.Commands() {
		run := sub.RunE
		sub.RunE = func(cmd *cobra.Command, args []string) error {
			l, err := findCluster()
			if os.Geteuid() == 0 || err != nil || l.Data == layout.DefaultData || cmd.Flags().Changed("kubeconfig") {
				return run(cmd, args)
			}
			if _, ok := images.Dial(l.ImagesSocket()); ok {
				return run(cmd, args)
			}
			c := rootless.Config{Lifetime: rootless.Temporary}
			if cmd.Name() == "pull" {
				c.APIPort = apiPortOf(ServerConfig{Layout: l})
			}
			return runAsRoot(cmd.Context(), l, c)
		}
	}
	return group
}

// rootlessChecks returns what an ordinary user needs of the machine to run a cluster. A port of 0 is not
// checked.
func rootlessChecks(apiPort int) []doctor.Check {
	checks := []doctor.Check{
		{Name: "programs for ordinary users", Remedy: "Install the packages uidmap and passt, or run proa with sudo", Try: rootless.CheckPrograms},
		{Name: "subordinate IDs", Remedy: "Have root give you a range that no other user has: `usermod --add-subuids 100000-165535 --add-subgids 100000-165535 USER`", Try: rootless.CheckIDs},
		{Name: "user namespaces", Remedy: namespacesRemedy(), Try: rootless.CheckNamespaces},
		{Name: "tun device", Remedy: "Load it with `modprobe tun`, and let all users open it: `chmod 666 /dev/net/tun`", Try: rootless.CheckTunDevice},
		{Name: "control groups of the user", Remedy: cgroupsRemedy(), Try: rootless.CheckCgroups},
	}
	if apiPort != 0 {
		all := doctor.Checks(doctor.Config{APIPort: apiPort})
		checks = append(checks, all[slices.IndexFunc(all, func(c doctor.Check) bool { return strings.HasPrefix(c.Name, "port ") })])
	}
	return checks
}

func namespacesRemedy() string {
	if rootless.RestrictedByAppArmor() {
		return fmt.Sprintf("Have root allow them to proa: write `abi <abi/4.0>, include <tunables/global> profile proa %s flags=(unconfined) { userns, }` to /etc/apparmor.d/proa, and run `apparmor_parser -r /etc/apparmor.d/proa`", ownProgram())
	}
	return "Have root allow them: `sysctl -w user.max_user_namespaces=10000`, and on older Debians `sysctl -w kernel.unprivileged_userns_clone=1`"
}

func cgroupsRemedy() string {
	if rootless.ManagedBySystemd() {
		return "Have root write the lines `[Service]` and `Delegate=cpu cpuset io memory pids` to /etc/systemd/system/user@.service.d/delegate.conf, run `systemctl daemon-reload`, and log in again"
	}
	return "Log in by SSH or at the console, not by su, so that systemd gives you a control group; without systemd have root make one that you own, and start proa in it"
}

// machineChecks returns the checks that concern this user.
func machineChecks(ctx context.Context, l layout.Layout) []doctor.Check {
	if os.Geteuid() != 0 && l.Data != layout.DefaultData {
		return rootlessChecks(0)
	}
	return doctor.Checks(doctorConfig(ctx, l))
}

// doctorWithRootless prints the checks for an ordinary user, and if they are passed those of a node, from
// within the user's namespaces.
func doctorWithRootless(cmd *cobra.Command, findCluster clusterFinder) *cobra.Command {
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		l, err := findCluster()
		if os.Geteuid() == 0 || err != nil || l.Data == layout.DefaultData {
			return run(cmd, args)
		}
		if failed := doctor.Print(cmd.OutOrStdout(), rootlessChecks(0)); failed > 0 {
			return errSilent
		}
		return runAsRoot(cmd.Context(), l, rootless.Config{Lifetime: rootless.Temporary})
	}
	return cmd
}
