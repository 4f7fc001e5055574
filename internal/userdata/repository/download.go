package repository

import (
	"archive/tar"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/userdata/archive"
	"github.com/proa-project/proa/internal/userdata/entry"
	"github.com/proa-project/proa/internal/userdata/repository/restic"
)

// This file downloads one volume from a repository.

// item is a header, or a chunk of the last header's file.
type item struct {
	header *tar.Header
	chunk
}

// batch is the items that are downloaded together.
type batch struct {
	items  []item
	size   int64
	chunks map[restic.ID][]byte
}

// A batch is full with that many bytes or items. Two are in memory.
const batchBytes, batchItems = 16 << 20, 8192

// download passes a file or directory of a repository to each, as the entries of an archive below name. It downloads
// ahead.
func download(ctx context.Context, r *restic.Repository, top restic.Node, name string, each func(*tar.Header, io.Reader) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	batches := make(chan batch)
	items := itemReader{batches: batches}
	go func() {
		d := downloader{ctx: ctx, repository: r, out: batches, links: map[linkIdentity]string{}}
		if items.failure = d.add(top, name); items.failure == nil {
			items.failure = d.flush()
		}
		close(batches)
	}()

	var err error
	for header := items.nextHeader(); header != nil && err == nil; header = items.nextHeader() {
		name := header.Name
		if err = each(header, &items); err != nil {
			err = fmt.Errorf("%q: %w", name, err)
			cancel()
		}
	}
	for range batches { // the downloader has ended when it closes the channel
		cancel()
	}
	if errors.Is(items.failure, restic.ErrDamaged) { // the entry that was being written need not be the damaged one
		return fmt.Errorf("%q: %w", name, items.failure)
	}
	return cmp.Or(err, items.failure)
}

type downloader struct {
	ctx        context.Context
	repository *restic.Repository
	out        chan<- batch
	next       batch
	links      map[linkIdentity]string // the first names
	// buffers alternate. The reader takes a batch only when it has finished with the previous one.
	buffers [2][]byte
	flushed int
}

// linkIdentity is the same for the names of a file. The inode alone may have been reused while a volume was read.
type linkIdentity struct {
	device, inode uint64
	kind          string
	content       restic.ID
}

func (d *downloader) add(n restic.Node, name string) error {
	if len(name) > 2*unix.PathMax {
		return fmt.Errorf("%w: a name is too long", archive.ErrCorrupt)
	}
	header := headerOfNode(name, n)
	if first := d.firstName(n, name); first != name {
		entry.MakeLink(header, first)
	} else if n.Type == restic.File {
		return d.addFile(header, n)
	}

	if err := d.push(item{header: header}); err != nil || n.Type != restic.Dir {
		return err
	}
	return d.repository.ReadTree(d.ctx, n.Subtree, func(child restic.Node) error { return d.add(child, name+"/"+child.Name) })
}

func (d *downloader) firstName(n restic.Node, name string) string {
	if n.Links < 2 || n.Type == restic.Dir {
		return name
	}
	content := []byte(n.LinkTarget)
	for _, id := range n.Content {
		content = append(content, id[:]...)
	}
	identity := linkIdentity{n.DeviceID, n.Inode, n.Type, restic.Hash(content)}
	d.links[identity] = cmp.Or(d.links[identity], name)
	return d.links[identity]
}

func (d *downloader) addFile(header *tar.Header, n restic.Node) error {
	var pieces []piece
	var data entry.Extents
	var at int64
	for _, id := range n.Content {
		size, exists := d.repository.Size(id)
		if !exists {
			return fmt.Errorf("%w: a chunk of %q is missing", restic.ErrDamaged, n.Name)
		}
		c := chunk{size: size}
		if !restic.IsZeros(id, size) {
			c.id = id
			data = data.With(at, size, 1)
		}
		pieces = append(pieces, piece{chunk: c, offset: at})
		at += size
	}
	if at != n.Size {
		return fmt.Errorf("%w: %q has another size than its chunks", restic.ErrDamaged, n.Name)
	}

	if n.Sparse {
		parts := entry.LeaveOutHoles(header, data)
		pieces = slices.DeleteFunc(pieces, func(c piece) bool { return !parts.Overlap(c.offset, c.size) })
	}
	err := d.push(item{header: header})
	for i := 0; i < len(pieces) && err == nil; i++ {
		err = d.push(item{chunk: pieces[i].chunk})
	}
	return err
}

func (d *downloader) push(i item) error {
	d.next.items = append(d.next.items, i)
	if i.isSent() {
		d.next.size += i.size
	}
	if d.next.size < batchBytes && len(d.next.items) < batchItems {
		return nil
	}
	return d.flush()
}

func (d *downloader) flush() (err error) {
	full := d.next
	d.next = batch{}
	var ids []restic.ID
	for _, i := range full.items {
		if i.isSent() {
			ids = append(ids, i.id)
		}
	}
	d.flushed++
	if full.chunks, err = d.repository.ChunksIn(d.ctx, &d.buffers[d.flushed%2], ids); err != nil {
		return err
	}

	select {
	case d.out <- full:
		return nil
	case <-d.ctx.Done():
		return context.Cause(d.ctx)
	}
}

// itemReader is the content of the current entry.
type itemReader struct {
	batches <-chan batch
	failure error // it may be read once batches is closed

	batch
	data  []byte // the rest of the current chunk
	zeros int64
}

// peek reports whether there is another item.
func (r *itemReader) peek() bool {
	for open := true; len(r.items) == 0 && open; {
		r.batch, open = <-r.batches
	}
	return len(r.items) > 0
}

// nextHeader skips the rest of the content, and returns nil after the last entry.
func (r *itemReader) nextHeader() (header *tar.Header) {
	r.data = nil
	r.zeros = 0
	for header == nil && r.peek() {
		header = r.items[0].header
		r.items = r.items[1:]
	}
	return header
}

// fill takes the next chunk, if the current one is used up.
func (r *itemReader) fill() error {
	if len(r.data) > 0 || r.zeros > 0 {
		return nil
	}
	if !r.peek() {
		return cmp.Or(r.failure, io.EOF)
	}
	switch next := r.items[0]; {
	case next.header != nil:
		return io.EOF
	case next.isHole():
		r.zeros = next.size
	default:
		r.data = r.chunks[next.id]
	}
	r.items = r.items[1:]
	return nil
}

func (r *itemReader) Read(p []byte) (int, error) {
	if err := r.fill(); err != nil {
		return 0, err
	}
	if r.zeros > 0 {
		n := min(int64(len(p)), r.zeros)
		clear(p[:n])
		r.zeros -= n
		return int(n), nil
	}
	n := copy(p, r.data)
	r.data = r.data[n:]
	return n, nil
}
