package streaming

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"sync/atomic"

	"github.com/proa-project/proa/internal/sys/linger"
)

// lingering wraps w so that closing the WebSocket does not discard the last output, however slowly the client reads.
func lingering(w http.ResponseWriter) http.ResponseWriter { return lingeringWriter{w} }

type lingeringWriter struct{ http.ResponseWriter }

func (w lingeringWriter) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	conn, buffered, err := http.NewResponseController(w.ResponseWriter).Hijack()
	if err != nil {
		return nil, nil, err
	}
	c := &lingeringConn{Conn: conn, reader: buffered.Reader}
	return c, bufio.NewReadWriter(bufio.NewReaderSize(c, 16), buffered.Writer), nil // minimal size: c.reader is already buffered
}

// lingeringConn is a connection whose Close lets the peer read the remaining data. Close may run concurrently with
// Read, which then returns io.EOF.
type lingeringConn struct {
	net.Conn
	reader  io.Reader
	closing atomic.Bool
}

func (c *lingeringConn) Read(p []byte) (int, error) {
	if c.closing.Load() {
		return 0, io.EOF
	}
	n, err := c.reader.Read(p)
	if err != nil && c.closing.Load() {
		err = io.EOF
	}
	return n, err
}

func (c *lingeringConn) Close() error {
	if c.closing.Swap(true) {
		return nil
	}
	return linger.Close(c.Conn)
}
