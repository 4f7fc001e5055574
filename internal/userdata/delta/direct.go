package delta

import (
	"archive/tar"
	"context"
	"fmt"
	"io"
	"os"

	"golang.org/x/sys/unix"
)

// Filler fills an empty replica with the entries of a backup.
type Filler interface {
	Add(header *tar.Header, content io.Reader) error
	// Close must be called. Unless failure is set, it makes the replica complete and durable.
	Close(failure error) error
}

var (
	_ Filler = (*Writer)(nil)
	_ Filler = direct{}
)

// Access returns a text that two processes of one host share only if dir is the same directory for both, and they are the
// same user in the same user namespace. Either can then write the replica for the other. It returns "" if it cannot tell.
func Access(dir string) string {
	var stat unix.Stat_t
	users, err := os.Readlink("/proc/self/ns/user")
	if err != nil || unix.Lstat(dir, &stat) != nil {
		return ""
	}
	return fmt.Sprintf("%d/%d/%s/%d", stat.Dev, stat.Ino, users, os.Geteuid())
}

// Fill returns a Filler that writes the files itself, without a stream.
func (r Replica) Fill(ctx context.Context) (Filler, error) {
	a, err := r.open()
	if err != nil {
		return nil, err
	}
	return direct{&local{applier: a, ctx: ctx}}, nil
}

type direct struct{ *local }

func (d direct) Add(header *tar.Header, content io.Reader) error {
	if err := d.take(leastEntry); err != nil {
		return err
	}
	delete(header.PAXRecords, opRecord)
	return d.apply(header, countedReader{content, d.local})
}

func (d direct) Close(failure error) error {
	defer d.close()
	if failure != nil {
		return failure
	}
	return d.conclude(true)
}

// countedReader is content that is about to be written to a replica.
type countedReader struct {
	content io.Reader
	to      *local
}

func (r countedReader) Read(p []byte) (int, error) {
	if err := r.to.take(int64(len(p))); err != nil {
		return 0, err
	}
	n, err := r.content.Read(p)
	r.to.Progress(int64(n))
	return n, err
}
