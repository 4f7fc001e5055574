package sandbox

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"syscall"
	"time"

	"github.com/opencontainers/runtime-spec/specs-go"
	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/runtime/keeper"
	"github.com/proa-project/proa/internal/sys/memfile"
	"github.com/proa-project/proa/internal/sys/mountns"
	"github.com/proa-project/proa/internal/sys/osthread"
)

// Namespaces specifies which namespaces are private to a sandbox; the rest are shared with the host. Its JSON form is
// part of the keeper's records.
type Namespaces struct {
	Net, IPC, UTS, PID       bool
	UIDMappings, GIDMappings []specs.LinuxIDMapping
}

// AreDefault reports whether ns is the usual pod configuration: private network, IPC and UTS namespaces only.
func (ns Namespaces) AreDefault() bool {
	return ns.Net && ns.IPC && ns.UTS && !ns.PID && len(ns.UIDMappings) == 0
}

// Root returns the host IDs of root in the sandbox's user namespace; mapped is false if there is no such user.
func (ns Namespaces) Root() (uid, gid int, mapped bool) { return ns.HostIDs(0, 0) }

// HostIDs translates a UID and GID from the sandbox's user namespace to the host. mapped is false if either is unmapped.
func (ns Namespaces) HostIDs(user, group uint32) (uid, gid int, mapped bool) {
	uid, gid = hostID(ns.UIDMappings, user), hostID(ns.GIDMappings, group)
	if uid < 0 || gid < 0 {
		return 0, 0, false
	}
	return uid, gid, true
}

// hostID translates a container ID to a host ID, or returns -1 if id is unmapped.
func hostID(mappings []specs.LinuxIDMapping, id uint32) int {
	i := slices.IndexFunc(mappings, func(m specs.LinuxIDMapping) bool { return id >= m.ContainerID && id-m.ContainerID < m.Size })
	if i < 0 {
		return -1
	}
	return int(mappings[i].HostID) + int(id-mappings[i].ContainerID)
}

// Program is the pause binary. It is executed through an open descriptor, because its path may not be
// reachable from a user namespace.
type Program struct {
	file    *os.File
	content []byte
}

// OpenBinary opens the pause binary.
func OpenBinary(path string) (*Program, error) {
	content, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("pause binary: %w", err)
	}
	fd, err := unix.Open(path, unix.O_PATH|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("pause binary %s: %w", path, err)
	}
	defer unix.Close(fd)
	// Move the descriptor to a high number, because os.StartProcess overwrites descriptors with low numbers before it
	// executes the program (go.dev/issue/61751).
	high, err := unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, 100)
	if err != nil {
		return nil, fmt.Errorf("pause binary %s: %w", path, err)
	}
	return &Program{os.NewFile(uintptr(high), path), content}, nil
}

// Close closes the descriptor.
func (p *Program) Close() error { return p.file.Close() }

// pauseTimeout is how long a pause process may take to set itself up. Setup usually takes a millisecond; the margin is
// for overloaded hosts.
const pauseTimeout = 30 * time.Second

// Pause is a pause process. It exits when this process exits, unless Detach has been called.
type Pause struct {
	PID      int // the caller must reap the process
	FDs      *FDStore
	recorded *os.File // pipe that the pause process reads to learn that Detach was called
}

// Detach lets the pause process outlive this process. Call it after the sandbox's record is saved, so that the pause
// process can be found after a restart.
func (p *Pause) Detach() error {
	_, err := p.recorded.Write([]byte{0})
	return errors.Join(err, p.recorded.Close())
}

// Close closes the descriptors. The process exits if it is not detached.
func (p *Pause) Close() error {
	_ = p.recorded.Close() // already closed if the process was detached
	return p.FDs.Close()
}

// Start starts a pause process in new namespaces and returns when it has dropped its privileges. In a shared PID
// namespace the process runs as the given user, if any.
func (p *Program) Start(ns Namespaces, user *keeper.User) (_ *Pause, err error) {
	executable, opts := p.file, options{}
	if ns.PID {
		opts.SharedPIDNamespace = 1
		// Run a private in-memory copy of the pause binary, so that containers cannot reach the host's file through
		// /proc/1/exe. If vm.memfd_noexec forbids the copy, run the host's file as the default user instead of the
		// pod's user. Containers then need CAP_SYS_PTRACE to open it.
		private, err := memfile.Executable("pause", p.content)
		if err == nil {
			defer private.Close()
			executable = private
			opts.setUser(user)
		} else if !errors.Is(err, unix.EACCES) {
			return nil, fmt.Errorf("start pause: %w", err)
		}
	}
	return start(executable, ns, opts)
}

// options mirrors struct options in pause.c.
type options struct{ SharedPIDNamespace, HasUser, UID, GID uint32 }

func (o *options) setUser(user *keeper.User) {
	if user != nil {
		o.HasUser, o.UID, o.GID = 1, user.UID, user.GID
	}
}

func start(executable *os.File, ns Namespaces, opts options) (_ *Pause, err error) {
	fds, err := newFDStore()
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			_ = fds.Close()
		}
	}()
	ready, report, err := os.Pipe()
	if err != nil {
		return nil, fmt.Errorf("start pause: %w", err)
	}
	defer ready.Close()
	wait, recorded, err := os.Pipe()
	if err != nil {
		_ = report.Close()
		return nil, fmt.Errorf("start pause: %w", err)
	}
	defer func() {
		if err != nil {
			_ = recorded.Close()
		}
	}()
	var process *os.Process
	if err = binary.Write(recorded, binary.NativeEndian, opts); err == nil {
		process, err = execute(executable, ns, fds.send, fds.receive, report, wait)
	}
	_, _ = report.Close(), wait.Close()
	if err != nil {
		return nil, fmt.Errorf("start pause: %w", err)
	}
	if err := awaitReady(ready); err != nil {
		_ = process.Kill()
		_, _ = process.Wait()
		return nil, fmt.Errorf("start pause: %w", err)
	}
	pause := &Pause{process.Pid, fds, recorded}
	_ = process.Release()
	return pause, nil
}

// execute starts the pause process in a new mount namespace, from which the process removes the inherited mounts. Its
// standard streams are /dev/null, and it inherits the given files as descriptors 3 and up.
func execute(executable *os.File, ns Namespaces, files ...*os.File) (process *os.Process, err error) {
	null, err := mountns.OpenNull()
	if err != nil {
		return nil, err
	}
	defer null.Close()
	err = osthread.Do(func() (err error) {
		if err := mountns.JoinBare(); err != nil {
			return err
		}
		process, err = os.StartProcess(fmt.Sprintf("/proc/self/fd/%d", executable.Fd()), []string{"/pause"}, &os.ProcAttr{
			Env: []string{}, Dir: "/", Files: append([]*os.File{null, null, null}, files...), Sys: ns.attributes(),
		})
		return err
	})
	return process, err
}

func (ns Namespaces) attributes() *syscall.SysProcAttr {
	flags := uintptr(unix.CLONE_NEWNS)
	for _, each := range []struct {
		own  bool
		flag uintptr
	}{{ns.Net, unix.CLONE_NEWNET}, {ns.IPC, unix.CLONE_NEWIPC}, {ns.UTS, unix.CLONE_NEWUTS}, {ns.PID, unix.CLONE_NEWPID}} {
		if each.own {
			flags |= each.flag
		}
	}
	attributes := &syscall.SysProcAttr{Cloneflags: flags, Setsid: true}
	if len(ns.UIDMappings) > 0 {
		attributes.Cloneflags |= unix.CLONE_NEWUSER
		attributes.UidMappings, attributes.GidMappings = idMap(ns.UIDMappings), idMap(ns.GIDMappings)
		// Run the child as UID and GID 0 of the new user namespace. Otherwise it would keep the credentials of the
		// host's root user.
		attributes.GidMappingsEnableSetgroups = true
		attributes.Credential = &syscall.Credential{}
	}
	return attributes
}

func idMap(mappings []specs.LinuxIDMapping) []syscall.SysProcIDMap {
	all := make([]syscall.SysProcIDMap, 0, len(mappings))
	for _, m := range mappings {
		all = append(all, syscall.SysProcIDMap{ContainerID: int(m.ContainerID), HostID: int(m.HostID), Size: int(m.Size)})
	}
	return all
}

// awaitReady waits for the pause process to finish its setup. On success, the process writes a zero byte. On failure,
// it writes a letter that identifies the failed step, followed by the errno (see pause.c).
func awaitReady(ready *os.File) error {
	_ = ready.SetReadDeadline(time.Now().Add(pauseTimeout))
	var report [2]byte
	n, err := io.ReadFull(ready, report[:])
	switch {
	case n == 1 && report[0] == 0:
		return nil
	case n == 2:
		return fmt.Errorf("step %q: %w", report[0], syscall.Errno(report[1]))
	case errors.Is(err, io.EOF):
		return errors.New("the process exited before it was ready")
	default:
		return err
	}
}
