package relay

import (
	"errors"
	"iter"
	"net"
	"time"
)

// acceptBackoff is the delay after an Accept error, such as running out of file descriptors.
const acceptBackoff = 100 * time.Millisecond

// Connections yields a listener's connections until it is closed. It retries after any other error.
func Connections(listener net.Listener) iter.Seq[net.Conn] {
	return func(yield func(net.Conn) bool) {
		for {
			conn, err := listener.Accept()
			switch {
			case errors.Is(err, net.ErrClosed):
				return
			case err != nil:
				time.Sleep(acceptBackoff)
			case !yield(conn):
				return
			}
		}
	}
}
