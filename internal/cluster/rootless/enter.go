package rootless

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"
)

// insideVariable is in the environment of the commands that run in the namespaces.
const insideVariable = "PROA_ROOTLESS"

// Inside reports whether this process runs in the namespaces of an ordinary user.
func Inside() bool { return os.Getenv(insideVariable) != "" }

// Lifetime says when namespaces end.
type Lifetime string

// The values of a Lifetime.
const (
	Lasting   Lifetime = "lasting"   // after the command they stay
	Temporary Lifetime = "temporary" // they end with the command that they were made for
	Ending    Lifetime = "ending"    // they end with the command if it succeeds
)

// Run runs a command as root in the cluster's namespaces, in the same folder, and makes them if they are
// not there. A command for which they last replaces this process.
func Run(ctx context.Context, c Config, command []string) error {
	unlock, err := c.lock(ctx)
	if err != nil {
		return err
	}
	defer unlock()
	r, made, err := c.open(ctx)
	if err != nil {
		return errors.New(err.Error()) // the exit status of a program that open ran is not the command's
	}
	if c.Lifetime != Temporary || !made { // others must not join namespaces that are about to end
		unlock()
	}
	binary, err := exec.LookPath("nsenter")
	if err != nil {
		return err
	}
	directory, err := os.Getwd()
	if err != nil {
		return err
	}
	args := append([]string{"nsenter", "--target", strconv.Itoa(r.Holder.PID), "--user", "--mount", "--net", "--ipc", "--uts", "--cgroup", "--",
		"sh", "-c", `cd "$0" 2>/dev/null; exec "$@"`, directory}, command...)
	environment := append(os.Environ(), insideVariable+"=1")
	if c.Lifetime == Lasting {
		return unix.Exec(binary, args, environment)
	}
	cmd := exec.CommandContext(ctx, binary, args[1:]...)
	cmd.Env, cmd.Stdin, cmd.Stdout, cmd.Stderr = environment, os.Stdin, os.Stdout, os.Stderr
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	err = cmd.Run()
	if c.Lifetime == Temporary && made || c.Lifetime == Ending && err == nil {
		err = errors.Join(err, r.Network.end(), r.Holder.end(), os.RemoveAll(c.Run))
		_ = os.Remove(c.Data) // if that was all there was
	}
	return err
}
