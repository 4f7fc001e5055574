package cgroup

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// initGroup is the child cgroup into which EnableNesting moves processes. Docker-in-Docker images use the same name.
const initGroup = "init"

// EnableNesting prepares the cgroup at root, the mount point of a cgroup namespace, for children with resource limits.
// cgroup v2 delegates controllers to children only while the cgroup itself has no processes ("no internal processes",
// cgroups(7)). In a container without an init system all processes are in that cgroup, so EnableNesting moves them into
// a child. It does nothing on cgroup v1 or in the host's real root cgroup, which is exempt from the rule. It must not
// be called where systemd runs, because systemd owns the tree.
func EnableNesting(root string) error {
	controllers, err := os.ReadFile(filepath.Join(root, "cgroup.controllers"))
	if errors.Is(err, fs.ErrNotExist) {
		return nil // cgroup v1
	}
	if err != nil {
		return err
	}
	if _, err := os.Stat(filepath.Join(root, "cgroup.type")); errors.Is(err, fs.ErrNotExist) {
		return nil // only the host's root cgroup has no cgroup.type
	}
	// Retry for about five seconds: `docker exec` may add a process to root at any time, and a process that is exiting
	// cannot be moved.
	for attempt := range 100 {
		time.Sleep(time.Duration(attempt) * time.Millisecond)
		if err = moveProcesses(root, filepath.Join(root, initGroup)); err != nil {
			return err
		}
		if err = enableControllers(root, strings.Fields(string(controllers))); !errors.Is(err, unix.EBUSY) {
			return nil
		}
	}
	return err
}

// enableControllers enables the controllers for the children of root. It returns an error if root has processes. A
// controller that the kernel rejects for another reason is left out, as libcontainer does.
func enableControllers(root string, controllers []string) error {
	for _, name := range controllers {
		if err := write(root, "cgroup.subtree_control", "+"+name); errors.Is(err, unix.EBUSY) {
			return fmt.Errorf("enable the %s controller in %s: %w", name, root, err)
		}
	}
	return nil
}

// moveProcesses moves all processes of a cgroup into a child, creating the child if necessary.
func moveProcesses(from, to string) error {
	members, err := os.ReadFile(filepath.Join(from, "cgroup.procs"))
	if err != nil || len(members) == 0 {
		return err
	}
	// A cgroup that contains processes can still have threaded controllers, such as cpu, enabled for its children. In
	// that state, the kernel rejects moving processes into a child. Disable the controllers for the move; they are
	// enabled again afterwards.
	enabled, err := os.ReadFile(filepath.Join(from, "cgroup.subtree_control"))
	if err != nil {
		return err
	}
	for name := range strings.FieldsSeq(string(enabled)) {
		if err := write(from, "cgroup.subtree_control", "-"+name); err != nil {
			return fmt.Errorf("disable the %s controller in %s: %w", name, from, err)
		}
	}
	if err := os.MkdirAll(to, 0o755); err != nil {
		return fmt.Errorf("make cgroup: %w", err)
	}
	for pid := range strings.FieldsSeq(string(members)) {
		if err := write(to, "cgroup.procs", pid); err != nil && !errors.Is(err, unix.ESRCH) {
			return fmt.Errorf("move process %s to cgroup %s: %w", pid, to, err)
		}
	}
	return nil
}
