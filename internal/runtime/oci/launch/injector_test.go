package launch

import (
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// injector makes the nth system call of a thread and its descendants fail, through a seccomp filter that reports every
// call to it (seccomp_unotify(2)). It stops counting when the container's command runs.
type injector struct {
	n     int
	errno unix.Errno

	// Valid after stop:
	injected   bool
	call       int32 // the number of the call that failed
	inLauncher bool  // it was made by launch.c

	thread              int         // the ID of the thread that called attach
	exiting             atomic.Bool // its remaining calls are those of Go's runtime and the C library
	stopRead, stopWrite *os.File
	stopped             chan struct{}
}

// runtimeCalls are made by Go's runtime, which aborts if they fail, and never by the launcher.
var runtimeCalls = []uint32{
	unix.SYS_FUTEX, unix.SYS_NANOSLEEP, unix.SYS_SCHED_YIELD, unix.SYS_RT_SIGRETURN, unix.SYS_RT_SIGPROCMASK, unix.SYS_SIGALTSTACK,
	unix.SYS_TGKILL, unix.SYS_GETPID, unix.SYS_GETTID, unix.SYS_MADVISE, unix.SYS_MUNMAP, unix.SYS_MPROTECT, unix.SYS_EPOLL_PWAIT,
	unix.SYS_CLOCK_GETTIME, unix.SYS_RESTART_SYSCALL, unix.SYS_EXIT, unix.SYS_EXIT_GROUP,
}

// notification is struct seccomp_notif, and response is struct seccomp_notif_resp.
type notification struct {
	ID         uint64
	PID, Flags uint32
	Call       int32
	Arch       uint32
	IP         uint64
	Args       [6]uint64
}

type response struct {
	ID    uint64
	Value int64
	Error int32
	Flags uint32
}

// attach installs the filter on the calling thread.
func (i *injector) attach() (err error) {
	i.thread = unix.Gettid()
	filter := []unix.SockFilter{{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}}
	for n, call := range runtimeCalls {
		filter = append(filter, unix.SockFilter{Code: unix.BPF_JMP | unix.BPF_JEQ, K: call, Jt: uint8(len(runtimeCalls) - n)})
	}
	filter = append(filter,
		unix.SockFilter{Code: unix.BPF_RET, K: unix.SECCOMP_RET_USER_NOTIF}, unix.SockFilter{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ALLOW})
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	if i.stopRead, i.stopWrite, err = os.Pipe(); err != nil {
		return err
	}
	i.stopped = make(chan struct{})
	listeners := make(chan int, 1)
	defer close(listeners)
	go func() {
		defer close(i.stopped)
		if listener, ok := <-listeners; ok {
			i.supervise(listener)
		}
	}()
	listener, _, errno := unix.RawSyscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, unix.SECCOMP_FILTER_FLAG_NEW_LISTENER, uintptr(unsafe.Pointer(&program)))
	if errno != 0 {
		return fmt.Errorf("install the seccomp filter: %w", errno)
	}
	listeners <- int(listener)
	return nil
}

// spareThread lets all further calls of the attached thread succeed. Those of its descendants still count.
func (i *injector) spareThread() { i.exiting.Store(true) }

// stop waits for the attached thread to exit, and then closes the listener, which makes every reported call fail with
// ENOSYS. The thread outlives osthread.Do, and on its way out the runtime may map memory or wake the poller. A failure
// there would end the test binary without a message, since the thread could not write one either.
func (i *injector) stop() {
	for unix.Tgkill(unix.Getpid(), i.thread, 0) == nil {
		time.Sleep(100 * time.Microsecond)
	}
	_ = i.stopWrite.Close()
	<-i.stopped
	_ = i.stopRead.Close()
}

func (i *injector) supervise(listener int) {
	defer unix.Close(listener)
	for seen := 0; ; {
		fds := []unix.PollFd{{Fd: int32(listener), Events: unix.POLLIN}, {Fd: int32(i.stopRead.Fd()), Events: unix.POLLIN}}
		if _, err := unix.Poll(fds, -1); err != nil {
			continue // EINTR
		}
		if fds[1].Revents != 0 || fds[0].Revents&unix.POLLHUP != 0 {
			return
		}
		if fds[0].Revents&unix.POLLIN == 0 {
			continue
		}
		var call notification
		if !ioctl(listener, unix.SECCOMP_IOCTL_NOTIF_RECV, unsafe.Pointer(&call)) {
			continue // a signal has interrupted the call, which will be restarted
		}
		counts, inLauncher := classify(call)
		if int(call.PID) == i.thread && i.exiting.Load() {
			counts = false
		}
		reply := response{ID: call.ID, Flags: unix.SECCOMP_USER_NOTIF_FLAG_CONTINUE}
		if counts && seen == i.n {
			reply = response{ID: call.ID, Error: -int32(i.errno)}
		}
		if ioctl(listener, unix.SECCOMP_IOCTL_NOTIF_SEND, unsafe.Pointer(&reply)) && counts {
			if seen == i.n {
				i.injected, i.call, i.inLauncher = true, call.Call, inLauncher
			}
			seen++
		}
	}
}

func ioctl(fd int, request uintptr, argument unsafe.Pointer) bool {
	_, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(fd), request, uintptr(argument))
	return errno == 0
}

// classify reports whether a call is a candidate for failure, and whether launch.c makes it.
func classify(call notification) (counts, inLauncher bool) {
	binary, _ := os.Readlink(fmt.Sprintf("/proc/%d/exe", call.PID))
	if strings.HasPrefix(binary, "/memfd:"+Name) {
		return true, true
	}
	if strings.HasSuffix(binary, "/busybox") {
		return false, false
	}
	switch call.Call {
	case unix.SYS_MMAP, unix.SYS_RT_SIGACTION, unix.SYS_PRCTL: // the runtime's
		return false, false
	case unix.SYS_CLOSE: // the kernel releases the descriptor even if it returns an error
		return false, false
	case unix.SYS_READ, unix.SYS_WRITE: // not the pipe of os.StartProcess, nor the eventfd of the poller
		file, _ := os.Readlink(fmt.Sprintf("/proc/%d/fd/%d", call.PID, call.Args[0]))
		return !strings.HasPrefix(file, "pipe:") && !strings.HasPrefix(file, "anon_inode:"), false
	}
	return true, false
}
