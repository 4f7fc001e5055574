package control

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"time"
)

// HandleVolumes adds POST /volumes[?check=true] to mux. The write callback streams a selective archive of the
// node's volumes; if it fails, the client receives a truncated archive. The method is POST so that read-only RBAC access
// to nodes/proxy does not expose volume data. The body is as for POST /backup.
func HandleVolumes(mux *http.ServeMux, write func(ctx context.Context, w io.Writer, known io.Reader) error) {
	mux.HandleFunc("POST /volumes", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/zstd")
		if r.URL.Query().Get("check") == "true" {
			return
		}
		known := http.MaxBytesReader(w, r.Body, maxKnown)
		err := write(r.Context(), impatientWriter{w, backupStallTimeout}, known)
		if err != nil && r.Context().Err() == nil {
			slog.Error("Failed to back up the volumes", "err", err)
		}
	})
}

// CheckVolumes returns an error if a remote node cannot send its volumes. It pauses no pod.
func (c *Client) CheckVolumes(ctx context.Context) error {
	ctx, cancel := bounded(ctx)
	defer cancel()
	resp, err := c.do(ctx, http.MethodPost, "/volumes?check=true")
	if err != nil {
		return err
	}
	return resp.Body.Close()
}

// stallTimeout is how long a node may send nothing in the middle of its archive.
const stallTimeout = 2 * time.Minute

// Volumes returns a selective archive of a remote node's volumes (see Backups). Reading it fails if the node stalls.
func (c *Client) Volumes(ctx context.Context, known net.Buffers) (io.ReadCloser, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	const slowestRate = 100_000 // bytes per second
	var size int
	for _, part := range known {
		size += len(part)
	}
	timeout := time.AfterFunc(stallTimeout+time.Duration(size/slowestRate)*time.Second, func() { cancel(errStalled) })
	// Nodes of build 280acc12 need the query.
	//nolint:bodyclose // the caller closes it through stallReader
	resp, err := c.send(ctx, http.MethodPost, "/volumes?selective=true", bodyOf(known))
	timeout.Stop()
	if err != nil {
		return nil, err
	}
	return stallReader{resp.Body, stallTimeout}, nil
}

// stallReader closes a stream when one read exceeds the timeout.
type stallReader struct {
	io.ReadCloser
	timeout time.Duration
}

func (r stallReader) Read(p []byte) (int, error) {
	timer := time.AfterFunc(r.timeout, func() { _ = r.Close() })
	n, err := r.ReadCloser.Read(p)
	if !timer.Stop() {
		err = fmt.Errorf("the node has sent nothing for %v", r.timeout)
	}
	return n, err
}
