package images

import "io"

const (
	// chunkSize is the unit in which layers are copied, in bytes.
	chunkSize = 256 << 10

	chunksAhead = 4
)

// aheadReader reads its source in a goroutine, so that decompressing a layer and writing its files use two cores.
type aheadReader struct {
	filled chan []byte
	free   chan []byte
	stop   chan struct{}
	done   chan struct{}
	err    error // the source's read error; set before filled is closed

	buf, unread []byte
}

// readAhead starts reading source in the background. The returned reader is responsible for closing source.
func readAhead(source io.ReadCloser) *aheadReader {
	r := &aheadReader{filled: make(chan []byte, chunksAhead), free: make(chan []byte, chunksAhead), stop: make(chan struct{}), done: make(chan struct{})}
	for range chunksAhead {
		r.free <- nil // allocated on first use, because most layers are small
	}
	go func() {
		defer close(r.done)
		defer source.Close()
		defer close(r.filled)
		r.fill(source)
	}()
	return r
}

func (r *aheadReader) fill(source io.Reader) {
	for r.err == nil {
		var buf []byte
		select {
		case buf = <-r.free:
		case <-r.stop:
			return
		}
		if buf == nil {
			buf = make([]byte, chunkSize)
		}
		// Avoid io.ReadFull: it returns ErrUnexpectedEOF for a short final chunk, which is indistinguishable from a
		// truncated stream.
		n := 0
		for n < chunkSize && r.err == nil {
			var read int
			read, r.err = source.Read(buf[n:chunkSize])
			n += read
		}
		r.filled <- buf[:n]
	}
}

func (r *aheadReader) Read(p []byte) (int, error) {
	for len(r.unread) == 0 {
		if r.buf != nil {
			r.free <- r.buf
		}
		var ok bool
		if r.buf, ok = <-r.filled; !ok {
			return 0, r.err
		}
		r.unread = r.buf
	}
	n := copy(p, r.unread)
	r.unread = r.unread[n:]
	return n, nil
}

// close waits for the current read of the source, and closes the source.
func (r *aheadReader) close() {
	close(r.stop)
	<-r.done
}
