package rootless

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
)

// runtimeFolder returns where pam_systemd(8) makes the folder of a user's sockets.
func runtimeFolder(user int) string { return fmt.Sprintf("/run/user/%d", user) }

func runtimeDir() string { return cmp.Or(os.Getenv("XDG_RUNTIME_DIR"), runtimeFolder(os.Getuid())) }

// ManagedBySystemd reports whether the user has a systemd that can give cgroups.
func ManagedBySystemd() bool {
	if _, err := os.Stat(filepath.Join(runtimeDir(), "systemd", "private")); err != nil {
		return false
	}
	_, err := exec.LookPath("systemd-run")
	return err == nil
}

// InScope returns the command as it runs in a scope of the user's systemd, which gives it cgroups to
// manage; without systemd it returns the command itself. When the user's systemd ends, it stops the unit
// service first, so that a server there can end its containers in order.
func InScope(command []string, service string) []string {
	if !ManagedBySystemd() {
		return command
	}
	return append([]string{"env", "XDG_RUNTIME_DIR=" + runtimeDir(), "systemd-run", "--user", "--scope", "--quiet", "--collect",
		"--property=Delegate=yes", "--property=TasksMax=infinity", "--property=Before=" + service, "--description=proa, Kubernetes Pods", "--"}, command...)
}

// Lingers reports whether the user's processes outlive the last login, see loginctl(1).
func Lingers() bool {
	u, err := user.Current()
	if err != nil {
		return false
	}
	_, err = os.Stat(filepath.Join("/var/lib/systemd/linger", u.Username))
	return err == nil
}
