package spdy

import (
	"io"
	"net/http"
	"sync"
)

// maxUnread is how many unread bytes a stream may buffer before reading from the connection pauses.
const maxUnread = 1 << 20

// chunkOverhead is the approximate bookkeeping cost of a queued frame, in bytes. It counts toward the limit on unread
// data, so that a client cannot exhaust memory with one-byte frames.
const chunkOverhead = 32

// Stream is a stream that the client has opened. Close closes only the write side.
type Stream struct {
	id      uint32
	headers http.Header
	conn    *Conn

	mu      sync.Mutex
	changed sync.Cond
	unread  [][]byte
	waiting int  // total size of the unread chunks, plus chunkOverhead for each
	noMore  bool // the read side is closed or discarded
	closed  bool // the write side is closed
}

var _ io.ReadWriteCloser = (*Stream)(nil)

func newStream(c *Conn, id uint32, headers http.Header) *Stream {
	s := &Stream{id: id, headers: headers, conn: c}
	s.changed.L = &s.mu
	return s
}

// ID returns the stream ID assigned by the client.
func (s *Stream) ID() uint32 { return s.id }

// Headers returns the headers that the client sent when it opened the stream.
func (s *Stream) Headers() http.Header { return s.headers }

// Read reads data from the client. It returns io.EOF after the client half-closes the stream or the connection closes.
func (s *Stream) Read(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for len(s.unread) == 0 {
		if s.noMore {
			return 0, io.EOF
		}
		s.changed.Wait()
	}
	n := copy(p, s.unread[0])
	if s.unread[0] = s.unread[0][n:]; len(s.unread[0]) == 0 {
		s.unread[0] = nil
		s.unread = s.unread[1:]
		s.account(-chunkOverhead)
	}
	if len(s.unread) == 0 {
		s.unread = nil
	}
	s.account(-n)
	s.changed.Broadcast()
	return n, nil
}

// account records a change in the amount of unread data. s.mu is held.
func (s *Stream) account(bytes int) {
	s.waiting += bytes
	s.conn.unread.Add(int64(bytes))
}

func (s *Stream) Write(p []byte) (n int, err error) {
	for n < len(p) {
		if s.isClosed() {
			return n, io.ErrClosedPipe
		}
		part := p[n:min(len(p), n+maxData)]
		if err := s.conn.data(s.id, part, false); err != nil {
			return n, err
		}
		n += len(part)
	}
	return n, nil
}

func (s *Stream) isClosed() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.closed
}

// Close half-closes the stream. The client may still send.
func (s *Stream) Close() error {
	s.mu.Lock()
	done, forget := s.closed, s.noMore
	s.closed = true
	s.mu.Unlock()
	if done {
		return nil
	}
	if forget {
		s.conn.forget(s)
	}
	return s.conn.data(s.id, nil, true)
}

// Reset closes both directions immediately and drops unread data.
func (s *Stream) Reset() error {
	s.abort()
	s.Discard()
	s.conn.forget(s)
	return s.conn.control(frameReset, s.id, cancelled)
}

// Discard drops all buffered and future data from the client, for a stream that has no reader anymore.
func (s *Stream) Discard() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.unread, s.noMore = nil, true
	s.account(-s.waiting)
	s.changed.Broadcast()
}

// abort closes both directions without notifying the client. Buffered data can still be read.
func (s *Stream) abort() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.noMore, s.closed = true, true
	s.changed.Broadcast()
}

// receive queues data for the reader. It blocks while too much is unread.
func (s *Stream) receive(data []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for s.waiting > maxUnread && !s.noMore {
		s.changed.Wait()
	}
	if s.noMore {
		return
	}
	s.unread = append(s.unread, data)
	s.account(len(data) + chunkOverhead)
	s.changed.Broadcast()
}

func (s *Stream) receiveEnd() {
	s.mu.Lock()
	s.noMore = true
	forget := s.closed
	s.changed.Broadcast()
	s.mu.Unlock()
	if forget {
		s.conn.forget(s)
	}
}
