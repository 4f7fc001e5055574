package oci

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/opencontainers/runc/libcontainer"
	"github.com/opencontainers/runc/libcontainer/configs"
	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/sys/criulog"
	"github.com/proa-project/proa/internal/sys/fspath"
	"github.com/proa-project/proa/internal/sys/osthread"
)

// criuSettings is the file from which CRIU takes an administrator's options, as it does under runc.
const criuSettings = "/etc/criu/runc.conf"

// errNoCRIU begins as containerd's error does, which clients look for.
var errNoCRIU = errors.New("checkpoint/restore requires at least CRIU 3.16, but criu is not on the node's PATH")

// Checkpoint saves the processes of a running container with CRIU, which freezes them meanwhile. It writes CRIU's images
// to the subdirectory checkpoint of dir, and dump.log and stats-dump to dir itself. fifos are the paths of the
// container's output.
//
// It cannot be cancelled, because a killed CRIU leaves its code in the processes.
func (r *Runtime) Checkpoint(id, dir string, fifos []string) error {
	if _, err := exec.LookPath("criu"); err != nil {
		return errNoCRIU
	}

	scratch := filepath.Join(dir, "libcontainer")
	defer func() { _ = os.RemoveAll(scratch) }()
	c, err := r.loadForCRIU(id, scratch, fifos)
	if err != nil {
		return fmt.Errorf("load container: %w", err)
	}
	status, err := c.Status()
	if err != nil || status == libcontainer.Stopped { // another process may have its PID
		return cmp.Or(err, libcontainer.ErrNotRunning)
	}

	options := &libcontainer.CriuOpts{ImagesDirectory: filepath.Join(dir, "checkpoint"), WorkDirectory: dir, LeaveRunning: true}
	config := c.Config()
	err = inNetwork(config.Namespaces.PathOf(configs.NEWNET), func() error { return c.Checkpoint(options) })
	if err != nil {
		if status == libcontainer.Running {
			_ = c.Resume() // CRIU leaves the cgroup frozen if it is killed, and otherwise this fails
		}
		log, _ := os.ReadFile(filepath.Join(dir, "dump.log")) // CRIU may have failed before it had a log
		return fmt.Errorf("CRIU: %s", cmp.Or(criulog.Cause(log), err.Error()))
	}
	return nil
}

// loadForCRIU loads a container from a copy of its state in scratch. The copy names a file with CRIU's options, which is
// the only way to pass those that libcontainer lacks.
func (r *Runtime) loadForCRIU(id, scratch string, fifos []string) (*libcontainer.Container, error) {
	text, err := os.ReadFile(r.stateFile(id))
	if err != nil {
		return nil, err
	}
	var state libcontainer.State
	if err := json.Unmarshal(text, &state); err != nil {
		return nil, err
	}

	options, err := os.ReadFile(criuSettings)
	if err := fspath.IgnoreNotExist(err); err != nil {
		return nil, err
	}
	options = append(options, "\n"+externalStreams(state.InitProcessPid, fifos)...)
	optionsFile := filepath.Join(scratch, "criu.conf")
	state.Config.Labels = append([]string{"org.criu.config=" + optionsFile}, state.Config.Labels...)
	if text, err = json.Marshal(state); err != nil {
		return nil, err
	}

	if err := os.MkdirAll(filepath.Join(scratch, id), 0o700); err != nil {
		return nil, err
	}
	err = errors.Join(os.WriteFile(optionsFile, options, 0o600), os.WriteFile(filepath.Join(scratch, id, "state.json"), text, 0o600))
	if err != nil {
		return nil, err
	}
	return libcontainer.Load(scratch, id)
}

// externalStreams returns the options that make CRIU accept a container's FIFOs and null device. They are on mounts that
// the container does not see.
func externalStreams(pid int, fifos []string) (options string) {
	paths := fifos
	for fd := range 3 {
		paths = append(paths, fmt.Sprintf("/proc/%d/fd/%d", pid, fd))
	}

	for i, path := range paths {
		var st unix.Statx_t
		if unix.Statx(unix.AT_FDCWD, path, unix.AT_STATX_DONT_SYNC, unix.STATX_TYPE|unix.STATX_INO|unix.STATX_MNT_ID, &st) != nil {
			continue // a container with a terminal has no FIFOs, and a process may close its streams
		}
		isNull := st.Mode&unix.S_IFMT == unix.S_IFCHR && st.Rdev_major == 1 && st.Rdev_minor == 3
		if i < len(fifos) || isNull {
			options += fmt.Sprintf("external file[%x:%x]\n", st.Mnt_id, st.Ino)
		}
	}
	return options
}

// inNetwork runs f, and the processes that it starts, in a network namespace, or for "" in the keeper's.
//
// A CRIU in another namespace than its target lists the sockets of every protocol there, and CRIU 4.1 fails if the
// kernel lacks one of them, as current ones lack UDP-Lite.
func inNetwork(path string, f func() error) error {
	if path == "" {
		return f()
	}
	namespace, err := os.Open(path)
	if err != nil {
		return err
	}
	defer namespace.Close()

	return osthread.Do(func() error {
		if err := unix.Setns(int(namespace.Fd()), unix.CLONE_NEWNET); err != nil {
			return fmt.Errorf("enter the pod's network: %w", err)
		}
		return f()
	})
}
