package doctor

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"

	"github.com/moby/sys/userns"
	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/sys/criulog"
	"github.com/proa-project/proa/internal/sys/process"
)

// nobody is the user of the process that stands for a container without root.
const nobody = 65534

// CRIUChecks returns the checks of container checkpoints. They save real processes, because `criu check` passes on hosts
// where CRIU can save no server.
func CRIUChecks() []Check { return criuChecks(os.Geteuid() == 0 && !userns.RunningInUserNS()) }

func criuChecks(isHostsRoot bool) []Check {
	unavailable := func(reason string) []Check {
		return []Check{{
			Name: "CRIU", Remedy: "Only container checkpoints need it", Optional: true,
			Try: func() error { return errors.New(reason) },
		}}
	}
	if _, err := exec.LookPath("criu"); err != nil {
		return unavailable("not installed")
	}
	if !isHostsRoot { // the trials would fail, and blame CRIU's release
		return unavailable("needs the host's root")
	}

	return []Check{
		{
			Name: "CRIU", Remedy: "Install a release of CRIU that supports this kernel", Without: "container checkpoints may fail",
			Try: func() error { return saveProcess(0, true) },
		},
		{
			Name: "CRIU for other users", Remedy: "Run proa with CAP_SYS_RESOURCE, and a CRIU that supports this kernel",
			Without: "containers that do not run as root have no checkpoints",
			Try:     func() error { return saveProcess(nobody, false) },
		},
	}
}

// saveProcess has CRIU save a new process of a user. Its socket is not bound, so nothing can connect to it.
func saveProcess(user uint32, withSocket bool) error {
	// CRIU would have to save the descriptors that proa has inherited, too.
	if err := process.CloseOnExec(); err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "proa-criu-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }() // it is temporary

	target := exec.Command("sleep", "60")
	target.Dir = "/"
	target.Env = []string{}
	target.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Credential: &syscall.Credential{Uid: user, Gid: user, NoSetGroups: true}}
	if withSocket {
		fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
		if err != nil {
			return err
		}
		socket := os.NewFile(uintptr(fd), "socket")
		defer socket.Close()
		target.ExtraFiles = []*os.File{socket}
	}
	if err := target.Start(); err != nil {
		return err
	}
	defer func() { _, _ = target.Process.Kill(), target.Wait() }()

	dump := exec.Command("criu", "dump", "--tree", strconv.Itoa(target.Process.Pid), "--images-dir", dir, "--log-file", "dump.log")
	if output, err := dump.CombinedOutput(); err != nil {
		log, _ := os.ReadFile(filepath.Join(dir, "dump.log")) // CRIU may have failed before it had a log
		return fmt.Errorf("cannot save a process: %s", cmp.Or(criulog.Cause(log), criulog.Cause(output), err.Error()))
	}
	return nil
}
