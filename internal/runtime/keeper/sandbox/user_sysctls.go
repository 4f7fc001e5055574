package sandbox

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"syscall"
)

var userSysctl = regexp.MustCompile(`^user[./](\w+)$`)

// SetUserSysctls sets the user.* sysctls in the user namespace of a sandbox's pause process, and returns the remaining
// sysctls for Configure. If the sandbox has no user namespace, all of them remain.
func (p *Program) SetUserSysctls(pid int, ns Namespaces, sysctls map[string]string) (map[string]string, error) {
	if len(ns.UIDMappings) == 0 {
		return sysctls, nil
	}
	remaining := map[string]string{}
	for name, value := range sysctls {
		if m := userSysctl.FindStringSubmatch(name); m == nil {
			remaining[name] = value
		} else if err := p.writeInUserNamespace(pid, "/proc/sys/user/"+m[1], value); err != nil {
			return nil, fmt.Errorf("set sysctl %s: %w", name, err)
		}
	}
	return remaining, nil
}

// writeInUserNamespace runs set_user_sysctl of pause.c.
func (p *Program) writeInUserNamespace(pid int, path, value string) error {
	namespace, err := os.Open(fmt.Sprintf("/proc/%d/ns/user", pid))
	if err != nil {
		return err
	}
	defer namespace.Close()
	cmd := exec.Cmd{
		Path: fmt.Sprintf("/proc/self/fd/%d", p.file.Fd()), Args: []string{"pause", "sysctl", path}, Env: []string{},
		Stdin: strings.NewReader(value), ExtraFiles: []*os.File{namespace},
	}
	err = cmd.Run()
	if exit, is := errors.AsType[*exec.ExitError](err); is && exit.Exited() {
		return syscall.Errno(exit.ExitCode())
	}
	return err
}
