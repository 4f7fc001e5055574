// Package linger closes connections whose clients may read slowly.
package linger

import (
	"io"
	"net"
	"time"
)

// longest is the maximum time that Close waits for a client to read the remaining data.
const longest = time.Hour

// Close half-closes c, waits for the client to close its side, and then closes c. Anything the client sends in the
// meantime is discarded.
//
// Closing immediately can lose unread data: if the client then sends anything, such as a ping, the kernel responds with
// a TCP reset.
func Close(c net.Conn) error {
	plain := c
	if tls, ok := c.(interface{ NetConn() net.Conn }); ok {
		plain = tls.NetConn()
		_ = endWrites(c) // blocks for a few seconds at most if the client is not reading
	}
	if endWrites(plain) && plain.SetDeadline(time.Now().Add(longest)) == nil {
		_, _ = io.Copy(io.Discard, plain) // returns on EOF, error or deadline
	}
	return c.Close()
}

// endWrites closes the write side of c and reports whether it succeeded.
func endWrites(c net.Conn) bool {
	half, ok := c.(interface{ CloseWrite() error })
	return ok && half.CloseWrite() == nil
}
