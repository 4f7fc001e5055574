package delta

import (
	"archive/tar"
	"context"
	"io"
	"os"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/userdata/disk"
	"github.com/proa-project/proa/internal/userdata/entry"
	"github.com/proa-project/proa/internal/userdata/scanner"
)

// CopyTo is Send and Replica.Apply for a replica on the same host. inUse means that files may change before the last pass.
func (s *Source) CopyTo(ctx context.Context, r Replica, last, inUse bool) (scanner.Stats, error) {
	a, err := r.open()
	if err != nil {
		return scanner.Stats{}, err
	}
	defer a.close()

	stats, err := s.pass(ctx, &local{applier: a, ctx: ctx, inUse: inUse, last: last}, last)
	if err != nil {
		return stats, err
	}
	return stats, a.conclude(last)
}

// local is a target that applies each entry itself.
type local struct {
	*applier
	ctx         context.Context
	inUse, last bool

	mu        sync.Mutex
	unchecked int64 // bytes since the last check of the free space
}

const (
	// checkInterval is the number of bytes after which the free space is checked again. An entry counts as at least leastEntry.
	checkInterval, leastEntry = 1 << 20, 4 << 10
	// pieceSize is how many bytes the kernel copies at a time.
	pieceSize = 8 << 20
)

func (l *local) Copy(header *tar.Header, content io.Reader) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.take(max(header.Size, leastEntry)); err != nil {
		return err
	}
	l.Progress(header.Size)
	return l.apply(header, content)
}

// take returns an error unless that many bytes may be written.
func (l *local) take(size int64) error {
	if l.unchecked += size; l.unchecked < checkInterval {
		return l.ctx.Err()
	}
	l.unchecked = 0
	return l.limit.Check(checkInterval)
}

// copyWhole has the kernel fill an empty file, and reports whether it has. A reflink is so quick that each pass can make a
// new one. Otherwise the file must be read if a later pass may have to find the pages that have changed.
func (l *local) copyWhole(p *scanner.Pass, header *tar.Header, from entry.Section, isCurrent bool) (copied bool, _ error) {
	to, err := l.open(header.Name)
	if err != nil {
		return false, err
	}
	defer to.Close()

	if unix.IoctlFileClone(int(to.Fd()), int(from.File.Fd())) == nil {
		l.Progress(from.Size)
		return true, nil
	}
	mayBeCompared := !l.last && (l.inUse || !isCurrent)
	if mayBeCompared || entry.IsSparse(header) { // only reading a file shows its small holes
		return false, nil
	}

	p.AddDirty(from.Size)
	if _, err := from.File.Seek(0, io.SeekStart); err != nil {
		return false, err
	}
	for offset := int64(0); offset < from.Size; offset += pieceSize {
		if err := l.copyPiece(to, from.File, offset, min(pieceSize, from.Size-offset)); err != nil {
			return false, err
		}
	}
	return true, to.Close()
}

func (l *local) open(name string) (*os.File, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.files.Stop(); err != nil { // the file is created in the background
		return nil, err
	}
	return l.files.Root.Update(name)
}

func (l *local) copyPiece(to, from *os.File, offset, size int64) error {
	if err := l.ctx.Err(); err != nil {
		return err
	}
	if err := l.limit.Check(size); err != nil {
		return err
	}
	// This is copy_file_range(2). If the file has shrunk, another pass follows.
	if _, err := to.ReadFrom(io.LimitReader(from, size)); err != nil {
		return err
	}
	disk.StartWriteback(to, offset, size)
	l.Progress(size)
	return nil
}
