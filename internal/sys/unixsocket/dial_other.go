//go:build !linux

package unixsocket

import (
	"context"
	"net"
)

// Dial connects to the socket at path, which must fit in a sockaddr_un.
func Dial(ctx context.Context, path string) (net.Conn, error) {
	return (&net.Dialer{}).DialContext(ctx, "unix", path)
}
