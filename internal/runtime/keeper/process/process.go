package process

import (
	"errors"
	"fmt"
	"os"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/sys/procstat"
)

// ErrGone means that the process has exited. Its PID may now belong to another process.
var ErrGone = errors.New("process is gone")

// Exit is the exit status of a process. It is stored as JSON, which later versions must be able to read.
type Exit struct {
	Known  bool // false if the kernel could not report the exit code; the other fields are then zero
	Code   int  // 0–255, 128+signal for a signal death
	Signal int
}

// Process is a pidfd-based handle for signalling and waiting for a process.
type Process struct {
	PID int
	// StartTime is in clock ticks since boot. Together with PID, it identifies the process even if the PID is reused.
	StartTime uint64
	// BeforeReap, if set, is called with a child's exit status while it is a zombie. If the caller of Wait is killed
	// before this function returns, the child's next parent can read the status.
	BeforeReap func(Exit)

	child bool
	fd    *os.File
}

// Watch starts watching a process. It uses startTime to detect PID reuse, and returns ErrGone on a mismatch. startTime
// may be 0 for an unreaped child, whose PID cannot have been reused.
func Watch(pid int, startTime uint64) (*Process, error) {
	fd, err := unix.PidfdOpen(pid, 0)
	if err == unix.ESRCH {
		return nil, ErrGone
	}
	if err != nil {
		return nil, fmt.Errorf("pidfd_open %d: %w", pid, err)
	}
	return watch(pid, startTime, fd)
}

// WatchFD is like Watch but takes ownership of an existing pidfd. The process may already have exited and been reaped.
func WatchFD(pid int, startTime uint64, pidfd *os.File) (*Process, error) {
	fd, err := unix.FcntlInt(pidfd.Fd(), unix.F_DUPFD_CLOEXEC, 3)
	if err != nil {
		return nil, errors.Join(err, pidfd.Close())
	}
	p, err := watch(pid, startTime, fd)
	if errors.Is(err, ErrGone) { // the pidfd still holds the exit status, even if the PID was reused
		return &Process{PID: pid, StartTime: startTime, fd: pidfd}, nil
	}
	_ = pidfd.Close()
	return p, err
}

func watch(pid int, startTime uint64, fd int) (*Process, error) {
	// Check the start time after opening the pidfd, so that a match proves that the pidfd refers to the expected
	// process.
	st, err := procstat.Read(pid)
	if err != nil || startTime != 0 && st.StartTime != startTime {
		_ = unix.Close(fd)
		return nil, ErrGone
	}
	if err := unix.SetNonblock(fd, true); err != nil { // for Go's poller
		_ = unix.Close(fd)
		return nil, fmt.Errorf("pidfd of %d: %w", pid, err)
	}
	return &Process{
		PID: pid, StartTime: st.StartTime, child: st.Parent == os.Getpid(),
		fd: os.NewFile(uintptr(fd), "pidfd"),
	}, nil
}

// Signal sends a signal to the process. The error is ErrGone when it has exited.
func (p *Process) Signal(sig syscall.Signal) error {
	var serr error
	err := p.control(func(fd int) { serr = unix.PidfdSendSignal(fd, sig, nil, 0) })
	if err != nil || serr == unix.ESRCH {
		return ErrGone
	}
	return serr
}

// Descriptor calls f with the pidfd.
func (p *Process) Descriptor(f func(fd int)) error { return p.control(f) }

func (p *Process) control(f func(fd int)) error {
	if p.fd == nil {
		return ErrGone
	}
	raw, err := p.fd.SyscallConn()
	if err != nil {
		return err
	}
	return raw.Control(func(fd uintptr) { f(int(fd)) })
}

// Wait blocks until the process exits, and reaps it if it is a child. For other processes, Wait may read the exit
// status from log. It returns ErrStopped after Stop. Wait may be called only once, and p is unusable afterwards.
func (p *Process) Wait(log ExitLog) (Exit, error) {
	raw, err := p.fd.SyscallConn()
	if err != nil {
		return Exit{}, err
	}
	err = raw.Read(func(fd uintptr) bool { return hasExited(int(fd)) })
	if errors.Is(err, os.ErrDeadlineExceeded) || errors.Is(err, os.ErrClosed) {
		return Exit{}, ErrStopped
	}
	if err != nil {
		return Exit{}, fmt.Errorf("wait for process %d: %w", p.PID, err)
	}
	defer p.fd.Close()
	if p.child {
		return p.reap(), nil
	}
	return p.adoptedExit(log), nil
}

// ErrStopped is returned by Wait after Stop.
var ErrStopped = errors.New("the process is no longer watched")

// Stop makes Wait return while the process keeps running.
func (p *Process) Stop() { _ = p.fd.SetReadDeadline(time.Unix(1, 0)) }

// hasExited reports whether the process of a pidfd has exited.
func hasExited(pidfd int) bool {
	fds := []unix.PollFd{{Fd: int32(pidfd), Events: unix.POLLIN}}
	for {
		if _, err := unix.Poll(fds, 0); err != unix.EINTR {
			return fds[0].Revents&unix.POLLIN != 0
		}
	}
}

func (p *Process) reap() Exit {
	if p.BeforeReap != nil {
		p.BeforeReap(waitChild(p.PID, unix.WNOWAIT))
	}
	return waitChild(p.PID, 0)
}

// childInfo is the start of siginfo_t for SIGCHLD on 64-bit machines. unix.Siginfo hides the status.
type childInfo struct {
	_      [6]int32 // signal, errno, code, padding, PID, UID
	status int32    // the exit code if the code is cldExited, otherwise the signal
}

const cldExited = 1

func waitChild(pid, options int) Exit {
	for {
		var info unix.Siginfo
		err := unix.Waitid(unix.P_PID, pid, &info, unix.WEXITED|options, nil)
		if err == unix.EINTR {
			continue
		}
		if err != nil {
			return Exit{}
		}
		status := unix.WaitStatus((*childInfo)(unsafe.Pointer(&info)).status)
		if info.Code == cldExited {
			status <<= 8
		}
		return exitOf(status)
	}
}

func exitOf(status unix.WaitStatus) Exit {
	if status.Signaled() {
		return Exit{Known: true, Code: 128 + int(status.Signal()), Signal: int(status.Signal())}
	}
	return Exit{Known: true, Code: status.ExitStatus()}
}

// reapTimeout limits the wait for the exit status of a process that is not a child of this process. The status may not
// be readable until the actual parent has reaped the process.
const reapTimeout = 2 * time.Second

// adoptedExit returns the exit status of a process that is not a child.
func (p *Process) adoptedExit(log ExitLog) (exit Exit) {
	deadline := time.Now().Add(reapTimeout)
	_ = p.control(func(fd int) {
		for {
			// Call isReaped before recordedExit to avoid a race. An exit status is never recorded after reaping, so if
			// the process was already reaped and the status is missing, retrying cannot help.
			reaped := p.isReaped()
			if exit = p.recordedExit(fd, log); exit.Known || reaped || time.Now().After(deadline) {
				return
			}
			time.Sleep(5 * time.Millisecond)
		}
	})
	return exit
}

func (p *Process) isReaped() bool {
	st, err := procstat.Read(p.PID)
	return err != nil || st.StartTime != p.StartTime
}

// recordedExit looks for the exit status where a non-parent can read it: in /proc while the process is a zombie, in its
// pidfd on kernels from 6.15, and in the ExitLog.
func (p *Process) recordedExit(pidfd int, log ExitLog) Exit {
	if st, err := procstat.Read(p.PID); err == nil && st.StartTime == p.StartTime && st.State == 'Z' && canReadExitCodes() {
		return exitOf(unix.WaitStatus(st.ExitCode))
	}
	if !log.Only {
		if status, ok := pidfdExit(pidfd); ok {
			return exitOf(status)
		}
	}
	exit, _ := log.Find(p.PID, p.StartTime)
	return exit
}

// canReadExitCodes reports whether /proc shows the exit codes of other processes. Without CAP_SYS_PTRACE they are
// always zero there.
func canReadExitCodes() bool {
	header := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
	var data [2]unix.CapUserData
	return unix.Capget(&header, &data[0]) == nil && data[0].Effective&(1<<unix.CAP_SYS_PTRACE) != 0
}

// Exited returns a placeholder for an exited process. Its Signal method always returns ErrGone.
func Exited() *Process { return &Process{} }
