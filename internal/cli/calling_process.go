package cli

import (
	"context"
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/sys/procstat"
)

type process struct {
	procstat.Process
	pid int
}

func readProcess(pid int) (process, error) {
	p, err := procstat.Read(pid)
	return process{p, pid}, err
}

// callingProcess returns the process that called proa. It looks beyond sudo and the like,
// and beyond subshells, which end with the line of the script that they run.
func callingProcess() (process, error) {
	p, err := readProcess(os.Getppid())
	for err == nil && p.pid > 1 {
		var parent process
		if parent, err = readProcess(p.Parent); err != nil {
			return p, nil // it was started from outside the container
		}
		if !runsForOthers(p) && !forkOf(p, parent) {
			return p, nil
		}
		p = parent
	}
	if err != nil || p.pid <= 1 {
		return process{}, errors.New("the process that the cluster is to end with has ended already")
	}
	return p, nil
}

func runsForOthers(p process) bool {
	switch p.Name {
	case "sudo", "doas", "su", "runuser", "pkexec":
		return true
	}
	return false
}

// forkOf reports whether p was forked from its parent and has executed no program since:
// then their stacks begin at the same random address.
func forkOf(p, parent process) bool {
	return p.StackStart != 0 && p.StackStart == parent.StackStart && p.Name == parent.Name
}

// untilProcessEnds returns a context that ends when the process does.
func untilProcessEnds(ctx context.Context, pid int) (context.Context, context.CancelFunc, error) {
	fd, err := unix.PidfdOpen(pid, unix.PIDFD_NONBLOCK)
	ctx, cancel := context.WithCancel(ctx)
	if errors.Is(err, unix.ESRCH) {
		cancel()
		return ctx, cancel, nil
	}
	if err != nil {
		cancel()
		return nil, nil, fmt.Errorf("watch process %d: %w", pid, err)
	}
	file := os.NewFile(uintptr(fd), "pidfd")
	context.AfterFunc(ctx, func() { file.Close() }) // ends the wait below
	go func() {
		defer cancel()
		conn, err := file.SyscallConn()
		if err != nil {
			return
		}
		_ = conn.Read(func(fd uintptr) bool { // readable once the process has ended: pidfd_open(2)
			n, _ := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, 0)
			return n > 0
		})
	}()
	return ctx, cancel, nil
}
