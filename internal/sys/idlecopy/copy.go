// Package idlecopy copies streams that are idle most of the time, such as those of a terminal. A copy that waits holds a
// small buffer, and borrows a large one only while much arrives.
package idlecopy

import (
	"io"
	"sync"
)

const (
	smallSize = 512
	largeSize = 32 << 10
)

var large = sync.Pool{New: func() any { return new([largeSize]byte) }}

// Buffer is what a loop of reads reads into. The zero value is ready for use.
type Buffer struct {
	small [smallSize]byte
	large *[largeSize]byte
}

// Next returns the memory for the next read. What was read before is invalid then.
func (b *Buffer) Next() []byte {
	if b.large != nil {
		return b.large[:]
	}
	return b.small[:]
}

// Done ends the use of what the last read returned, n bytes. The next buffer has the size that suits a stream of which so
// much arrives at once. After the last read, Done(0) gives a large buffer back.
func (b *Buffer) Done(n int) {
	switch {
	case b.large == nil && n == smallSize:
		b.large = large.Get().(*[largeSize]byte)
	case b.large != nil && n < smallSize:
		large.Put(b.large)
		b.large = nil
	}
}

// Copy is io.Copy for such streams.
func Copy(to io.Writer, from io.Reader) (written int64, err error) {
	var b Buffer
	defer b.Done(0)
	for {
		n, err := from.Read(b.Next())
		if n > 0 {
			m, werr := to.Write(b.Next()[:n])
			written += int64(m)
			if werr != nil {
				return written, werr
			}
			b.Done(n)
		}
		if err == io.EOF {
			return written, nil
		}
		if err != nil {
			return written, err
		}
	}
}
