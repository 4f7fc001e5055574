package oci

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/opencontainers/runc/libcontainer"
	"github.com/opencontainers/runc/libcontainer/configs"
	"github.com/opencontainers/runtime-spec/specs-go"
	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/sys/mountns"
)

// newProcess turns p into libcontainer's type, without streams.
func newProcess(p *specs.Process) (*libcontainer.Process, error) {
	affinity, err := configs.ConvertCPUAffinity(p.ExecCPUAffinity)
	if err != nil {
		return nil, fmt.Errorf("CPU affinity: %w", err)
	}
	process := &libcontainer.Process{
		Args: p.Args, Env: p.Env, Cwd: p.Cwd,
		UID: int(p.User.UID), GID: int(p.User.GID),
		Label: p.SelinuxLabel, AppArmorProfile: p.ApparmorProfile, NoNewPrivileges: &p.NoNewPrivileges,
		Scheduler: p.Scheduler, IOPriority: p.IOPriority, CPUAffinity: affinity,
	}
	if s := p.ConsoleSize; s != nil {
		process.ConsoleWidth, process.ConsoleHeight = uint16(s.Width), uint16(s.Height)
	}
	if c := p.Capabilities; c != nil {
		process.Capabilities = &configs.Capabilities{
			Bounding: c.Bounding, Effective: c.Effective, Inheritable: c.Inheritable,
			Permitted: c.Permitted, Ambient: c.Ambient,
		}
	}
	for _, g := range p.User.AdditionalGids {
		process.AdditionalGroups = append(process.AdditionalGroups, int(g))
	}
	for _, l := range p.Rlimits {
		number, ok := rlimits[l.Type]
		if !ok {
			return nil, fmt.Errorf("rlimit %q is not known", l.Type)
		}
		process.Rlimits = append(process.Rlimits, configs.Rlimit{Type: number, Hard: l.Hard, Soft: l.Soft})
	}
	return process, nil
}

// start starts p with libcontainer. For an exec process, it returns once the command is running. For an init process,
// it returns once the process is waiting for Runtime.Start. Cancelling ctx before then kills the process.
func start(ctx context.Context, c *libcontainer.Container, p *libcontainer.Process, io Stdio) (pid int, terminal *os.File, err error) {
	if err := ctx.Err(); err != nil {
		return 0, nil, err
	}
	var console, consoleChild *os.File
	if io.TTY {
		if console, consoleChild, err = socketpair(); err != nil {
			return 0, nil, err
		}
		defer console.Close()
		defer consoleChild.Close()
		p.ConsoleSocket = consoleChild
	}
	null, err := mountns.OpenNull()
	if err != nil {
		return 0, nil, err
	}
	defer null.Close()
	p.Stdin, p.Stdout, p.Stderr = null, null, null
	if !io.TTY {
		p.Stdin, p.Stdout, p.Stderr = cmp.Or(io.Stdin, null), cmp.Or(io.Stdout, null), cmp.Or(io.Stderr, null)
	}
	stop, err := killOnCancel(ctx, p)
	if err != nil {
		return 0, nil, err
	}
	defer stop()
	if err := c.Start(p); err != nil {
		return 0, nil, err
	}
	if pid, err = p.Pid(); err != nil {
		return 0, nil, fmt.Errorf("started process: %w", err)
	}
	if io.TTY {
		// The process sends the terminal before it reports readiness, so there is no need to block.
		if terminal, err = receiveFile(console, unix.MSG_DONTWAIT); err != nil {
			_ = unix.Kill(pid, unix.SIGKILL)
			_, _ = p.Wait()
			return 0, nil, fmt.Errorf("receive the terminal: %w", err)
		}
	}
	return pid, terminal, nil
}

// killOnCancel kills a process that libcontainer is starting if ctx is cancelled before stop is called. A container can make
// the start block forever, for example with a FIFO at /etc/passwd, and libcontainer reveals the PID only afterwards.
func killOnCancel(ctx context.Context, p *libcontainer.Process) (stop func(), err error) {
	parent, child, err := socketpair()
	if err != nil {
		return nil, err
	}
	p.PidfdSocket = child
	killed := make(chan struct{})
	cancel := context.AfterFunc(ctx, func() {
		defer close(killed)
		if pidfd, err := receiveFile(parent, 0); err == nil {
			_ = unix.PidfdSendSignal(int(pidfd.Fd()), unix.SIGKILL, nil, 0) // fails if the process has already exited
			_ = pidfd.Close()
		}
	})
	return func() {
		if !cancel() {
			_ = unix.Shutdown(int(parent.Fd()), unix.SHUT_RD) // unblock the receive: the pidfd may never arrive
			<-killed
		}
		_, _ = parent.Close(), child.Close()
	}, nil
}

func socketpair() (parent, child *os.File, err error) {
	fds, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, nil, fmt.Errorf("socketpair: %w", err)
	}
	return os.NewFile(uintptr(fds[0]), "parent"), os.NewFile(uintptr(fds[1]), "child"), nil
}

// receiveFile receives one descriptor from a socket.
func receiveFile(socket *os.File, flags int) (*os.File, error) {
	buf, oob := make([]byte, 4096), make([]byte, unix.CmsgSpace(4))
	_, n, _, _, err := unix.Recvmsg(int(socket.Fd()), buf, oob, unix.MSG_CMSG_CLOEXEC|flags)
	if err != nil {
		return nil, err
	}
	messages, err := unix.ParseSocketControlMessage(oob[:n])
	if err != nil {
		return nil, err
	}
	if len(messages) != 1 {
		return nil, errors.New("no descriptor in the message")
	}
	fds, err := unix.ParseUnixRights(&messages[0])
	if err != nil {
		return nil, err
	}
	if len(fds) != 1 {
		return nil, fmt.Errorf("%d descriptors in the message", len(fds))
	}
	_ = unix.SetNonblock(fds[0], true) // required by Go's poller
	return os.NewFile(uintptr(fds[0]), "received"), nil
}
