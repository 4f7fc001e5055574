package inprocess

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
)

// serveAtOnce runs a handler in the caller's goroutine and returns its complete response. The handler must return
// promptly once the request's context is canceled.
func serveAtOnce(h http.Handler, req *http.Request) (resp *http.Response, err error) {
	in := asReceived(req.Context(), req)
	defer in.Body.Close()
	defer func() {
		if p := recover(); p != nil {
			resp, err = nil, fmt.Errorf("in-process request: the handler panicked: %v", p)
		}
	}()
	w := &recorder{header: http.Header{}, status: http.StatusOK}
	h.ServeHTTP(w, in)
	if err := req.Context().Err(); err != nil && w.status >= http.StatusInternalServerError {
		return nil, err // report the cancellation, as a network client would, instead of the handler's 5xx response
	}
	return newResponse(req, w.status, w.header, io.NopCloser(&w.body)), nil
}

// recorder buffers a response in memory.
type recorder struct {
	header http.Header
	status int
	body   bytes.Buffer
}

func (r *recorder) Header() http.Header         { return r.header }
func (r *recorder) WriteHeader(status int)      { r.status = status }
func (r *recorder) Write(p []byte) (int, error) { return r.body.Write(p) }
