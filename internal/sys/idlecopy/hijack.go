package idlecopy

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"

	"github.com/proa-project/proa/internal/sys/linger"
)

// Hijacker wraps w for a handler that hijacks the connection and calls io.Copy on it, as proxies do. Both directions
// then use Copy, and a slow client receives all data before the connection is closed.
func Hijacker(w http.ResponseWriter) http.ResponseWriter { return hijacker{w} }

type hijacker struct{ http.ResponseWriter }

func (h hijacker) Unwrap() http.ResponseWriter { return h.ResponseWriter }

func (h hijacker) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	inner, ok := h.ResponseWriter.(http.Hijacker)
	if !ok {
		return nil, nil, fmt.Errorf("cannot hijack the connection: %T: %w", h.ResponseWriter, http.ErrNotSupported)
	}
	c, buffered, err := inner.Hijack()
	if err != nil {
		return nil, nil, err
	}
	return conn{c}, buffered, nil
}

// conn implements io.WriterTo and io.ReaderFrom, so that io.Copy does not allocate its own buffer.
type conn struct{ net.Conn }

var _ io.WriterTo = conn{}
var _ io.ReaderFrom = conn{}

func (c conn) WriteTo(w io.Writer) (int64, error)  { return Copy(w, c.Conn) }
func (c conn) ReadFrom(r io.Reader) (int64, error) { return Copy(c.Conn, r) }

// Close blocks until the client has closed its side; see linger.Close.
func (c conn) Close() error { return linger.Close(c.Conn) }
