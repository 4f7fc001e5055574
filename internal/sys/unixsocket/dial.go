//go:build linux

package unixsocket

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// maxPath is the longest path that fits in a sockaddr_un.
const maxPath = len(unix.RawSockaddrUnix{}.Path) - 1

// Dial connects to the socket at a path of any length. A socket path that is short inside a container can exceed
// maxPath on the node.
func Dial(ctx context.Context, path string) (net.Conn, error) {
	if len(path) <= maxPath {
		return (&net.Dialer{}).DialContext(ctx, "unix", path)
	}
	dir, err := os.OpenFile(filepath.Dir(path), unix.O_PATH|unix.O_DIRECTORY, 0)
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: "unix", Err: err}
	}
	defer dir.Close()
	return (&net.Dialer{}).DialContext(ctx, "unix", fmt.Sprintf("/proc/self/fd/%d/%s", dir.Fd(), filepath.Base(path)))
}
