package rootless

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/sys/advice"
	"github.com/proa-project/proa/internal/sys/relay"
	"github.com/proa-project/proa/internal/sys/unixsocket"
)

// The socket broker is a process on the host that creates sockets for rootless processes, which cannot re-enter the
// host's network namespace. This works because a socket stays in the namespace in which it was created.
//
// A request to the broker is two bytes: the socket's domain and type. The response is one byte, an errno or 0, with the
// file descriptor attached.
const (
	brokerSocket  = "host-sockets.sock" // in the run directory
	brokerTimeout = 10 * time.Second
	// The file descriptors that the socket broker inherits: its listener, and a pidfd of the process that keeps the
	// namespaces alive.
	brokerListenerFD, brokerHolderFD = 3, 4
)

// HostSocket returns a new, unbound socket in the host's network namespace. The caller must be running inside the
// rootless namespaces.
func HostSocket(domain, typ int) (fd int, err error) {
	return requestSocket(filepath.Join(layout.RunDir, brokerSocket), domain, typ)
}

func requestSocket(broker string, domain, typ int) (fd int, err error) {
	conn, err := net.DialUnix("unix", nil, &net.UnixAddr{Name: broker})
	if err != nil {
		return -1, advice.Errorf("reach the host's network (%s and %s restore the connection): %w", advice.Run("down"), advice.Run("up"), err)
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(brokerTimeout))
	if _, err := conn.Write([]byte{byte(domain), byte(typ)}); err != nil {
		return -1, err
	}
	status, oob := make([]byte, 1), make([]byte, unix.CmsgSpace(4))
	_, n, _, _, err := conn.ReadMsgUnix(status, oob)
	if err != nil {
		return -1, err
	}
	if status[0] != 0 {
		return -1, unix.Errno(status[0])
	}
	header, data, _, err := unix.ParseOneSocketControlMessage(oob[:max(n, unix.SizeofCmsghdr)])
	if err != nil {
		return -1, err
	}
	fds, err := unix.ParseUnixRights(&unix.SocketControlMessage{Header: header, Data: data})
	if err != nil {
		return -1, err
	}
	return fds[0], nil
}

// startBroker starts the process that calls ServeHostSockets.
func (c Config) startBroker(holder int) (process, error) {
	listener, err := unixsocket.Listen(filepath.Join(c.Run, brokerSocket))
	if err != nil {
		return process{}, err
	}
	defer listener.Close()
	file, err := listener.(*net.UnixListener).File()
	if err != nil {
		return process{}, err
	}
	defer file.Close()
	fd, err := unix.PidfdOpen(holder, 0)
	if err != nil {
		return process{}, os.NewSyscallError("pidfd_open", err)
	}
	pidfd := os.NewFile(uintptr(fd), "holder")
	defer pidfd.Close()
	cmd := exec.Command(c.Broker[0], c.Broker[1:]...)
	cmd.Dir, cmd.ExtraFiles, cmd.SysProcAttr = "/", []*os.File{file, pidfd}, &syscall.SysProcAttr{Setsid: true}
	if err := cmd.Start(); err != nil {
		return process{}, err
	}
	return processOf(cmd.Process.Pid)
}

// ServeHostSockets serves HostSocket requests until the namespaces are gone or ctx is canceled.
func ServeHostSockets(ctx context.Context) error {
	listener, err := net.FileListener(os.NewFile(brokerListenerFD, brokerSocket))
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, func() { listener.Close() })
	go func() {
		defer listener.Close()
		for {
			if _, err := unix.Poll([]unix.PollFd{{Fd: brokerHolderFD, Events: unix.POLLIN}}, -1); !errors.Is(err, unix.EINTR) {
				return
			}
		}
	}()
	serveSockets(listener)
	return nil
}

func serveSockets(listener net.Listener) {
	for conn := range relay.Connections(listener) {
		sendSocket(conn.(*net.UnixConn))
		conn.Close()
	}
}

// sendSocket reads one request from conn and responds with a new socket. Only TCP, UDP and sock_diag sockets are
// allowed; the last kind lets the client look up which host user owns a connection. Write errors are ignored, because
// the client detects a missing response.
func sendSocket(conn *net.UnixConn) {
	_ = conn.SetDeadline(time.Now().Add(brokerTimeout))
	request := make([]byte, 2)
	if _, err := io.ReadFull(conn, request); err != nil {
		return
	}
	domain, typ := int(request[0]), int(request[1])
	fd, err := -1, error(unix.EPERM)
	if slices.Contains([]int{unix.AF_INET, unix.AF_INET6}, domain) && slices.Contains([]int{unix.SOCK_STREAM, unix.SOCK_DGRAM}, typ) {
		fd, err = unix.Socket(domain, typ|unix.SOCK_CLOEXEC, 0)
	}
	if domain == unix.AF_NETLINK && typ == unix.SOCK_RAW {
		fd, err = unix.Socket(domain, typ|unix.SOCK_CLOEXEC, unix.NETLINK_SOCK_DIAG)
	}
	if errno, failed := errors.AsType[unix.Errno](err); failed {
		_, _ = conn.Write([]byte{byte(errno)})
		return
	}
	defer unix.Close(fd)
	_, _, _ = conn.WriteMsgUnix([]byte{0}, unix.UnixRights(fd), nil)
}
