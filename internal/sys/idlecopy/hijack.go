package idlecopy

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"

	"github.com/proa-project/proa/internal/sys/linger"
)

// Hijacker returns w for a handler that takes the connection over and calls io.Copy with it, as proxies do: both directions
// are then copied by Copy, and a client that reads slowly gets everything before the connection is closed.
func Hijacker(w http.ResponseWriter) http.ResponseWriter { return hijacker{w} }

type hijacker struct{ http.ResponseWriter }

func (h hijacker) Unwrap() http.ResponseWriter { return h.ResponseWriter }

func (h hijacker) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	inner, ok := h.ResponseWriter.(http.Hijacker)
	if !ok {
		return nil, nil, fmt.Errorf("the connection can't be taken over: %T: %w", h.ResponseWriter, http.ErrNotSupported)
	}
	c, buffered, err := inner.Hijack()
	if err != nil {
		return nil, nil, err
	}
	return conn{c}, buffered, nil
}

// conn has the methods that io.Copy prefers to a buffer of its own.
type conn struct{ net.Conn }

var _ io.WriterTo = conn{}
var _ io.ReaderFrom = conn{}

func (c conn) WriteTo(w io.Writer) (int64, error)  { return Copy(w, c.Conn) }
func (c conn) ReadFrom(r io.Reader) (int64, error) { return Copy(c.Conn, r) }

// Close returns when the client has closed the connection.
func (c conn) Close() error { return linger.Close(c.Conn) }
