package standby

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"syscall"
	"time"

	"golang.org/x/time/rate"

	"github.com/proa-project/proa/internal/runtime/keeper/cgroup"
	"github.com/proa-project/proa/internal/sys/pace"
)

// The waiter's descriptors, after the standard ones. Its standard input is the server's pipe.
const (
	executableFD  = 3
	firstSocketFD = 4
)

// respawnDelay is the pause after a waiter has exited or failed to start.
const respawnDelay = time.Second

// Guard takes over from the previous standby, and keeps a waiter with the current sockets. The next standby starts
// when ctx is cancelled or this process dies. The caller must already serve the sockets, and have saved the state that
// the standby needs. pause returns the path of the pause binary.
func (s *Sockets) Guard(ctx context.Context, pause func() (string, error)) {
	var current *waiter
	var lock *os.File
	defer func() {
		_ = lock.Close() // first, because the standby needs it
		if s.retired.Load() {
			current.kill()
		} else {
			current.wake()
		}
	}()

	warning := rate.Sometimes{Interval: time.Hour}
	for {
		next, err := s.spawn(pause)
		// Dismiss last, so that a kill at any point leaves a standby. Do so after a failure too: its state is stale.
		if lock == nil {
			lock = s.takeOver(ctx)
		}

		changed, failed := s.changed, make(chan struct{})
		if err != nil {
			warning.Do(func() { s.log.Warn("DNS will not respond while proa is down", "err", err) })
			close(failed)
		} else {
			current.kill()
			current = next
			failed = next.exited
		}

		select {
		case <-ctx.Done():
			return
		case <-changed:
			continue
		case <-failed:
		}
		if !pace.Sleep(ctx, respawnDelay) {
			return
		}
	}
}

// Retire declares that no pod will need DNS after Guard has returned, which then starts no standby.
func (s *Sockets) Retire() { s.retired.Store(true) }

// waiter is a process that starts the standby when its pipe is closed. Its methods do nothing if it is nil.
type waiter struct {
	process *os.Process
	pipe    *os.File
	exited  chan struct{}
}

func (w *waiter) wake() {
	if w != nil {
		_ = w.pipe.Close()
	}
}

func (w *waiter) kill() {
	if w != nil {
		_ = w.process.Kill() // it may have exited
		_ = w.pipe.Close()
	}
}

// spawn starts a waiter. It exits with this process until it is in the cgroup, where `proa down` would find it.
func (s *Sockets) spawn(pause func() (string, error)) (*waiter, error) {
	program, err := pause()
	if err != nil {
		return nil, err
	}
	cgroups, err := cgroup.Detect()
	if err != nil {
		return nil, err
	}
	files, err := s.files()
	defer func() {
		for _, f := range files {
			_ = f.Close()
		}
	}()
	if err != nil {
		return nil, err
	}
	input, pipe, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer input.Close()

	endFD := strconv.Itoa(executableFD + len(files))
	cmd := &exec.Cmd{
		Path:  program,
		Args:  []string{Name, "hold", endFD, fmt.Sprint("/proc/self/fd/", executableFD), Name, endFD, s.layout.Data},
		Dir:   "/",
		Stdin: input, ExtraFiles: files, SysProcAttr: &syscall.SysProcAttr{Setsid: true},
	}
	if err := cmd.Start(); err != nil {
		return nil, errors.Join(err, pipe.Close())
	}
	w := &waiter{process: cmd.Process, pipe: pipe, exited: make(chan struct{})}
	go func() {
		_ = cmd.Wait() // Guard replaces it, whatever the reason
		close(w.exited)
	}()

	if err = cgroups.Join(cgroupOf(s.layout), cmd.Process.Pid); err == nil {
		_, err = pipe.Write([]byte{1})
	}
	if err != nil {
		w.kill()
		return nil, err
	}
	return w, nil
}

// files returns copies of what a waiter holds. The caller closes them, also after an error.
func (s *Sockets) files() ([]*os.File, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	select {
	case <-s.changed: // the result includes those changes
	default:
	}
	if err := s.listenForServers(); err != nil {
		return nil, err
	}

	// An upgrade may replace the file at the executable's path.
	executable, err := os.Open("/proc/self/exe")
	if err != nil {
		return nil, err
	}
	files := []*os.File{executable}
	for _, fd := range s.descriptors() {
		file, err := fileOf(fd)
		if err != nil {
			return files, err
		}
		files = append(files, file)
	}
	return files, nil
}
