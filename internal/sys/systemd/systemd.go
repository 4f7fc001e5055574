// Package systemd talks to the machine's service manager, where that is systemd.
package systemd

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// Manages reports whether systemd can run this program as a service of the machine that
// the caller sees. In a container, or in a network namespace of one's own, it can't: the
// service would run outside.
func Manages() bool {
	if _, err := os.Stat("/run/systemd/system"); err != nil { // sd_booted(3)
		return false
	}
	if _, err := exec.LookPath("systemctl"); err != nil {
		return false
	}
	for _, namespace := range []string{"mnt", "net", "pid"} {
		own, err := os.Readlink("/proc/self/ns/" + namespace)
		first, firstErr := os.Readlink("/proc/1/ns/" + namespace)
		if err != nil || firstErr != nil || own != first {
			return false
		}
	}
	return true
}

// Manager is one of the service managers that systemctl(1) talks to.
type Manager string

// The values of a Manager.
const (
	System Manager = "--system" // the machine's
	User   Manager = "--user"   // the one of the user who runs this program
)

// UserManages reports whether the user has a service manager. Other than Manages it may be asked in the
// namespaces that the user has made.
func UserManages() bool {
	dir := os.Getenv("XDG_RUNTIME_DIR")
	if dir == "" {
		return false
	}
	_, err := os.Stat(filepath.Join(dir, "systemd", "private"))
	return err == nil
}

// Stopping reports whether the machine is being shut down or rebooted, or, for a program in
// namespaces of a user, whether that user's last session has ended.
func Stopping(ctx context.Context) bool {
	manager := System
	if _, err := os.Stat("/run/systemd/system"); err != nil {
		if !UserManages() {
			return false
		}
		manager = User
	}
	// Not is-system-running: where the machine's systemd is hidden, that says "offline".
	state, err := manager.Systemctl(ctx, "show", "--property=SystemState", "--value")
	return err == nil && state == "stopping"
}

// Systemctl runs a command of systemctl(1); the error has what it said.
func (m Manager) Systemctl(ctx context.Context, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, "systemctl", append([]string{string(m)}, args...)...)
	out, err := cmd.Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && len(exit.Stderr) > 0 {
		err = errors.New(strings.TrimSpace(string(exit.Stderr)))
	}
	if err != nil {
		return "", fmt.Errorf("systemctl %s: %w", strings.Join(args, " "), err)
	}
	return strings.TrimSpace(string(out)), nil
}

// Notifier reports the state of a service to the service manager. The zero Notifier is one of a
// process that nobody listens to.
type Notifier struct{ socket string }

// TakeNotifier returns the notifier of this process, and hides it from processes that
// are started later.
func TakeNotifier() Notifier {
	n := Notifier{os.Getenv("NOTIFY_SOCKET")}
	_ = os.Unsetenv("NOTIFY_SOCKET")
	return n
}

// Notify sends assignments as sd_notify(3) names them, such as READY=1.
func (n Notifier) Notify(assignments ...string) error {
	if n.socket == "" {
		return nil
	}
	conn, err := net.DialUnix("unixgram", nil, &net.UnixAddr{Name: n.socket, Net: "unixgram"})
	if err != nil {
		return fmt.Errorf("notify systemd: %w", err)
	}
	defer conn.Close()
	if _, err := conn.Write([]byte(strings.Join(assignments, "\n"))); err != nil {
		return fmt.Errorf("notify systemd: %w", err)
	}
	return nil
}

// Quote returns an argument as ExecStart= and Environment= want it: systemd.syntax(7).
func Quote(argument string) string {
	escape := strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`, "\t", `\t`, "%", "%%")
	return `"` + escape.Replace(argument) + `"`
}

// Command returns a command line for ExecStart=. Nothing in it is taken for a variable.
func Command(program string, args ...string) string {
	words := []string{Quote(program)}
	for _, a := range args {
		words = append(words, strings.ReplaceAll(Quote(a), "$", "$$"))
	}
	return strings.Join(words, " ")
}
