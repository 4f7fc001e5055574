// Package linger closes connections whose clients may read slowly.
package linger

import (
	"io"
	"net"
	"time"
)

// longest is how long a client has for reading the rest.
const longest = time.Hour

// Close tells the client that nothing more comes, waits until it has closed the
// connection, and closes it then. What the client sends meanwhile is dropped.
//
// A connection that is closed at once loses what the client has not read yet as soon as
// the client sends anything, such as a ping: the kernel answers by a reset.
func Close(c net.Conn) error {
	plain := c
	if tls, ok := c.(interface{ NetConn() net.Conn }); ok {
		plain = tls.NetConn()
		_ = endWrites(c) // waits some seconds at most for a client that does not read
	}
	if endWrites(plain) && plain.SetDeadline(time.Now().Add(longest)) == nil {
		_, _ = io.Copy(io.Discard, plain) // ends with the client, whatever the reason
	}
	return c.Close()
}

// endWrites ends one direction of the connection, and reports whether it could.
func endWrites(c net.Conn) bool {
	half, ok := c.(interface{ CloseWrite() error })
	return ok && half.CloseWrite() == nil
}
