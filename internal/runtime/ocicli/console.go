package ocicli

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"
)

// consoleTimeout bounds the wait for the terminal after the runtime has exited. The runtime normally sends it before
// exiting.
const consoleTimeout = 10 * time.Second

// console is a socket on which the runtime sends the master end of a new terminal.
type console struct {
	dir, path string
	listener  *net.UnixListener
}

// listenConsole creates the console socket under root rather than in the bundle, whose path would exceed the 107-byte
// limit for sockets.
func listenConsole(root string) (*console, error) {
	dir, err := os.MkdirTemp(root, "tty-")
	if err != nil {
		return nil, fmt.Errorf("console socket: %w", err)
	}
	path := filepath.Join(dir, "s")
	listener, err := net.ListenUnix("unix", &net.UnixAddr{Name: path, Net: "unix"})
	if err != nil {
		return nil, errors.Join(fmt.Errorf("console socket: %w", err), os.RemoveAll(dir))
	}
	return &console{dir, path, listener}, nil
}

func (c *console) close() {
	_ = c.listener.Close()
	_ = os.RemoveAll(c.dir)
}

// receive returns the terminal that the runtime has sent.
func (c *console) receive() (*os.File, error) {
	deadline := time.Now().Add(consoleTimeout)
	_ = c.listener.SetDeadline(deadline)
	conn, err := c.listener.AcceptUnix()
	if err != nil {
		return nil, fmt.Errorf("receive the terminal: %w", err)
	}
	defer conn.Close()
	_ = conn.SetDeadline(deadline)
	text, control := make([]byte, 4096), make([]byte, unix.CmsgSpace(4))
	_, n, _, _, err := conn.ReadMsgUnix(text, control)
	if err != nil {
		return nil, fmt.Errorf("receive the terminal: %w", err)
	}
	messages, err := unix.ParseSocketControlMessage(control[:n])
	if err != nil || len(messages) != 1 {
		return nil, errors.Join(fmt.Errorf("receive the terminal: got %d control messages, want 1", len(messages)), err)
	}
	fds, err := unix.ParseUnixRights(&messages[0])
	if err != nil || len(fds) != 1 {
		return nil, errors.Join(fmt.Errorf("receive the terminal: got %d descriptors, want 1", len(fds)), err)
	}
	unix.CloseOnExec(fds[0])
	_ = unix.SetNonblock(fds[0], true) // for Go's poller
	return os.NewFile(uintptr(fds[0]), "terminal"), nil
}
