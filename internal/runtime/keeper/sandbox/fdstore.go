package sandbox

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"

	"golang.org/x/sys/unix"
)

// These are the descriptor numbers of the FDStore's socket pair in the pause process (see pause.c).
const (
	pauseSendFD    = 3
	pauseReceiveFD = 4
)

// FDStore keeps file descriptors open across restarts of proa-keeper, like systemd's file descriptor store. Each
// descriptor is stored as an unread SCM_RIGHTS message in a socket pair that the pause process holds open. After a
// restart, proa-keeper retrieves the socket pair with pidfd_getfd(2).
type FDStore struct {
	mu            sync.Mutex
	send, receive *os.File
	closed        bool // once set, all methods fail with os.ErrClosed
}

func newFDStore() (*FDStore, error) {
	fds, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_SEQPACKET|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("descriptor store: %w", err)
	}
	return &FDStore{send: os.NewFile(uintptr(fds[0]), "fdstore send"), receive: os.NewFile(uintptr(fds[1]), "fdstore receive")}, nil
}

// OpenFDStore reopens the store held by an existing pause process, given that process's pidfd.
func OpenFDStore(pidfd int) (*FDStore, error) {
	send, err := unix.PidfdGetfd(pidfd, pauseSendFD, 0)
	if err != nil {
		return nil, fmt.Errorf("descriptor store: pidfd_getfd: %w", err)
	}
	receive, err := unix.PidfdGetfd(pidfd, pauseReceiveFD, 0)
	if err != nil {
		_ = unix.Close(send)
		return nil, fmt.Errorf("descriptor store: pidfd_getfd: %w", err)
	}
	return &FDStore{send: os.NewFile(uintptr(send), "fdstore send"), receive: os.NewFile(uintptr(receive), "fdstore receive")}, nil
}

// Close closes this process's copies of the socket pair. The store lives as long as the pause process.
func (s *FDStore) Close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	return errors.Join(s.send.Close(), s.receive.Close())
}

// Put stores a copy of fd under a name.
func (s *FDStore) Put(name string, fd int) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.put(name, fd)
}

func (s *FDStore) put(name string, fd int) error {
	if s.closed {
		return fmt.Errorf("descriptor store: put %s: %w", name, os.ErrClosed)
	}
	if err := unix.Sendmsg(int(s.send.Fd()), []byte(name), unix.UnixRights(fd), nil, unix.MSG_DONTWAIT|unix.MSG_NOSIGNAL); err != nil {
		return fmt.Errorf("descriptor store: put %s: %w", name, err)
	}
	return nil
}

// Drop removes all descriptors whose names begin with prefix.
func (s *FDStore) Drop(prefix string) error {
	return s.rotate(func(name string, _ int) bool { return !strings.HasPrefix(name, prefix) })
}

// Files returns copies of all stored descriptors, by name. The names are untrusted, because a container that can ptrace the
// pause process can add descriptors with any name.
func (s *FDStore) Files() (map[string]*os.File, error) {
	files := map[string]*os.File{}
	var errs []error
	err := s.rotate(func(name string, fd int) bool {
		if files[name] != nil {
			return false // drop the duplicate; a crash in s.rotate can leave a descriptor queued twice
		}
		copied, err := unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, 0)
		if err == nil {
			err = unix.SetNonblock(copied, true)
			files[name] = os.NewFile(uintptr(copied), name)
		}
		errs = append(errs, err)
		return true
	})
	return files, errors.Join(append(errs, err)...)
}

// rotate calls keep for each stored descriptor, and removes the descriptor if keep returns false. Otherwise it appends
// a copy to the queue before dequeuing the original, so that a crash cannot lose the descriptor. Losing the read end of
// a container's output would cause SIGPIPE in the container.
func (s *FDStore) rotate(keep func(name string, fd int) bool) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return fmt.Errorf("descriptor store: %w", os.ErrClosed)
	}
	// Count the queued bytes to know when every message has been seen. Each message's payload is a descriptor's name.
	left, err := unix.IoctlGetInt(int(s.receive.Fd()), unix.SIOCINQ)
	for err == nil && left > 0 {
		var n int
		n, err = s.rotateFirst(keep)
		left -= max(n, 1)
	}
	if err != nil {
		return fmt.Errorf("descriptor store: %w", err)
	}
	return nil
}

// rotateFirst handles the first message in the queue and returns its length.
func (s *FDStore) rotateFirst(keep func(name string, fd int) bool) (int, error) {
	socket := int(s.receive.Fd())
	buf, oob := make([]byte, 512), make([]byte, unix.CmsgSpace(4))
	n, oobn, flags, _, err := unix.Recvmsg(socket, buf, oob, unix.MSG_PEEK|unix.MSG_DONTWAIT|unix.MSG_CMSG_CLOEXEC)
	if err != nil {
		return 0, err
	}
	var fds []int
	if messages, err := unix.ParseSocketControlMessage(oob[:oobn]); err == nil && len(messages) > 0 {
		fds, _ = unix.ParseUnixRights(&messages[0]) // a message without descriptors is dropped
	}
	for _, fd := range fds {
		defer unix.Close(fd)
	}
	if len(fds) == 0 && flags&unix.MSG_CTRUNC != 0 {
		return 0, unix.EMFILE // the descriptor stays in the store
	}
	name := string(buf[:n])
	queueFull := len(fds) > 0 && keep(name, fds[0]) && s.put(name, fds[0]) != nil
	if _, _, err := unix.Recvfrom(socket, buf, unix.MSG_DONTWAIT); err != nil {
		return 0, err
	}
	if queueFull {
		return n, s.put(name, fds[0])
	}
	return n, nil
}
