package mover

import (
	"archive/tar"
	"cmp"
	"io"
	"path/filepath"
	"sync/atomic"

	"github.com/proa-project/proa/internal/cluster/state/control"
	"github.com/proa-project/proa/internal/kube/relocation"
	"github.com/proa-project/proa/internal/sys/diskspace"
	"github.com/proa-project/proa/internal/sys/volumelink"
	"github.com/proa-project/proa/internal/userdata/delta"
)

// Receive returns where the claim's files go. Its Close returns only the errors that the given failure has not caused.
func (r *Restore) Receive(c *Incoming) (delta.Filler, error) {
	r.Notify.Stagef("Copying %s to node %s", c.claim, c.to.Name)
	if dir := r.writableDir(c); dir != "" {
		return r.write(c, dir)
	}
	return r.send(c), nil
}

// writableDir returns the directory of a staged copy if the command can write that as its node would, and otherwise "".
// It cannot for a rootless node, whose files have owners from another user namespace.
func (r *Restore) writableDir(c *Incoming) string {
	if c.route != withinHost || c.target.Access == "" {
		return ""
	}
	staged := relocation.Staged{Holder: r.id, Volume: c.volume.Name}
	dir, err := volumelink.Resolve(staged.Path(filepath.Dir(c.target.Path)))
	if err != nil || delta.Access(dir) != c.target.Access {
		return ""
	}
	return dir
}

// writtenCopy is a staged copy that the command writes itself.
type writtenCopy struct {
	restore      *Restore
	claim        *Incoming
	files        delta.Filler
	stopProgress func()
}

func (r *Restore) write(c *Incoming, dir string) (delta.Filler, error) {
	var written atomic.Int64
	replica := delta.Replica{
		Dir: dir, FS: r.FS, Reserve: diskspace.Reserve(c.target.Reserve), Uncached: true,
		Progress: func(size int64) { written.Add(size) },
	}
	files, err := replica.Fill(r.ctx)
	if err != nil {
		return nil, r.explain(onNode(c.to.Name, err))
	}
	return writtenCopy{restore: r, claim: c, files: files, stopProgress: r.reportProgress(&c.newCopy, 0, written.Load)}, nil
}

func (w writtenCopy) Add(header *tar.Header, content io.Reader) error {
	return w.restore.explain(w.files.Add(header, content))
}

func (w writtenCopy) Close(failure error) error {
	defer w.stopProgress()
	node := w.claim.to.Name
	err := onNode(node, w.files.Close(failure))
	if failure != nil {
		return nil
	}

	if err == nil {
		_, err = w.restore.do(node, control.CompleteVolume, control.TransferRequest{Volume: w.claim.volume.Name})
	}
	return w.restore.explain(err)
}

// sentCopy is a staged copy that its node writes, from a delta.
type sentCopy struct {
	*delta.Writer
	pipe     *io.PipeWriter
	received chan error
}

func (r *Restore) send(c *Incoming) sentCopy {
	stream, pipe := io.Pipe()
	received := make(chan error, 1)
	go func() {
		_, err := r.withProgress(&c.newCopy, 0, func() (control.TransferState, error) { return r.deliver(r.ctx, &c.newCopy, stream) })
		err = r.explain(err)
		received <- err
		stream.CloseWithError(err)
	}()
	return sentCopy{Writer: delta.NewWriter(pipe, c.route != withinHost), pipe: pipe, received: received}
}

func (s sentCopy) Close(failure error) error {
	select {
	case err := <-s.received: // the node has failed first
		return cmp.Or(err, io.ErrClosedPipe)
	default:
	}

	_ = s.Writer.Close(failure) // a write fails only if the node does
	_ = s.pipe.Close()
	if err := <-s.received; failure == nil {
		return err
	}
	return nil
}
