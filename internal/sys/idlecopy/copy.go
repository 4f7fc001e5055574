// Package idlecopy copies streams that are mostly idle, such as terminal sessions. An idle copy holds a small buffer,
// and borrows a large one from a pool only while throughput is high.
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

// Buffer is an adaptively sized buffer for a read loop. The zero value is ready to use.
type Buffer struct {
	small [smallSize]byte
	large *[largeSize]byte
}

// Next returns the buffer to pass to the next Read call. The buffer is reused across reads.
func (b *Buffer) Next() []byte {
	if b.large != nil {
		return b.large[:]
	}
	return b.small[:]
}

// Done reports that the n bytes of the last read have been consumed, and sizes the next buffer accordingly. After the
// final read, call Done(0) to return a large buffer to the pool.
func (b *Buffer) Done(n int) {
	switch {
	case b.large == nil && n == smallSize:
		b.large = large.Get().(*[largeSize]byte)
	case b.large != nil && n < smallSize:
		large.Put(b.large)
		b.large = nil
	}
}

// Copy is like io.Copy, but uses a Buffer.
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
