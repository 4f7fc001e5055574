package crilog

import (
	"os"
	"sync"
	"time"
)

const (
	// clientBuffer is how many bytes an attached client may lag behind.
	clientBuffer = 1 << 20
	// clientTimeout is how long a client with a full buffer may block the container. After the timeout, the client's
	// stream ends, so that it never has a gap.
	clientTimeout = 10 * time.Second
	// maxBeginning is how many bytes of a new stream are kept for the first client. `kubectl run -it` attaches a moment
	// after the container has started, and would miss the prompt of a shell or all the output of a short command. If a
	// process writes more than this, it is assumed not to be interactive and nothing is kept.
	maxBeginning = 16 << 10
)

// Tee copies a stream to the clients that are attached to it.
type Tee struct {
	mu            sync.Mutex
	clients       map[*client]struct{}
	closed        bool
	beginning     []byte // initial output, buffered for the first client
	beginningDone bool   // the initial output was delivered to a client or discarded
}

// SkipBeginning disables the replay of initial output to the first client. Call it for a stream that started before
// this Tee existed.
func (t *Tee) SkipBeginning() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.beginningDone, t.beginning = true, nil
}

// client is an attached client: a bounded queue in front of a pipe.
type client struct {
	pipe *os.File
	tee  *Tee

	done chan struct{} // closed when the pipe is closed

	mu      sync.Mutex
	queue   [][]byte
	free    int           // bytes of clientBuffer that are not in use
	ended   bool          // no more chunks will come
	changed chan struct{} // notified when queue or ended changes; capacity 1
	freed   chan struct{} // notified when buffer space is freed; capacity 1
}

// Add sends the stream into pipe from now on. The pipe is closed at the end of the stream, or when the returned
// function is called.
func (t *Tee) Add(pipe *os.File) (remove func()) {
	c := &client{pipe: pipe, tee: t, free: clientBuffer, done: make(chan struct{}),
		changed: make(chan struct{}, 1), freed: make(chan struct{}, 1)}
	t.mu.Lock()
	if len(t.beginning) > 0 {
		c.queue = [][]byte{t.beginning}
		c.free -= len(t.beginning)
	}
	t.beginningDone, t.beginning = true, nil
	if t.closed {
		c.ended = true
	} else {
		if t.clients == nil {
			t.clients = map[*client]struct{}{}
		}
		t.clients[c] = struct{}{}
	}
	t.mu.Unlock()
	go c.run()
	return func() {
		c.drop()
		_ = pipe.SetWriteDeadline(time.Unix(1, 0)) // interrupts a write that blocks
	}
}

// write sends a copy of the chunk to every client. It does not wait for slow clients after stopping is closed.
func (t *Tee) write(chunk []byte, stopping <-chan struct{}) {
	t.mu.Lock()
	t.saveBeginningLocked(chunk)
	clients := make([]*client, 0, len(t.clients))
	for c := range t.clients {
		clients = append(clients, c)
	}
	t.mu.Unlock()
	if len(clients) == 0 {
		return
	}
	copied := append([]byte(nil), chunk...)
	deadline := time.Now().Add(clientTimeout)
	for _, c := range clients {
		c.send(copied, deadline, stopping)
	}
}

func (t *Tee) saveBeginningLocked(chunk []byte) {
	if t.beginningDone {
		return
	}
	if len(t.beginning)+len(chunk) > maxBeginning {
		t.beginningDone, t.beginning = true, nil
		return
	}
	t.beginning = append(t.beginning, chunk...)
}

// Close closes each client's pipe once its queued output has been written.
func (t *Tee) Close() {
	t.mu.Lock()
	t.closed = true
	clients := t.clients
	t.clients = nil
	t.mu.Unlock()
	for c := range clients {
		c.end()
	}
}

// CloseWithin is like Close but waits until the pipes are closed. Output that a client does not accept within timeout
// is dropped.
func (t *Tee) CloseWithin(timeout time.Duration) {
	t.mu.Lock()
	clients := make([]*client, 0, len(t.clients))
	for c := range t.clients {
		clients = append(clients, c)
	}
	t.mu.Unlock()
	t.Close()
	for _, c := range clients {
		_ = c.pipe.SetWriteDeadline(time.Now().Add(timeout))
		<-c.done
	}
}

// send queues a chunk. If the client's buffer is full, it waits until the deadline and then disconnects the client.
// After stopping is closed, it doubles the buffer instead of waiting, to make room for the rest of the container's pipe.
func (c *client) send(chunk []byte, deadline time.Time, stopping <-chan struct{}) {
	for !c.offer(chunk, 0) {
		select {
		case <-c.freed:
			continue
		case <-stopping:
			if c.offer(chunk, clientBuffer) {
				return
			}
		case <-time.After(time.Until(deadline)):
		}
		c.end()
	}
}

// offer queues a chunk, or returns false if that would overfill the buffer by more than excess bytes.
// A client that has ended discards the chunk.
func (c *client) offer(chunk []byte, excess int) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ended {
		return true
	}
	// An empty queue accepts any chunk, even one larger than the buffer.
	if c.free+excess < len(chunk) && c.free != clientBuffer {
		return false
	}
	c.queue = append(c.queue, chunk)
	c.free -= len(chunk)
	notify(c.changed)
	return true
}

// run writes queued chunks to the pipe until the client has ended.
func (c *client) run() {
	defer close(c.done)
	defer c.pipe.Close()
	for {
		c.mu.Lock()
		queue, ended := c.queue, c.ended
		c.queue = nil
		c.mu.Unlock()
		for _, chunk := range queue {
			if _, err := c.pipe.Write(chunk); err != nil {
				c.drop()
				return
			}
			c.mu.Lock()
			c.free += len(chunk)
			c.mu.Unlock()
			notify(c.freed)
		}
		if len(queue) > 0 {
			continue
		}
		if ended {
			return
		}
		<-c.changed
	}
}

// end makes run return when the queue is empty.
func (c *client) end() {
	c.mu.Lock()
	c.ended = true
	c.mu.Unlock()
	notify(c.changed)
	notify(c.freed)
}

// drop removes the client from the stream and discards its queue.
func (c *client) drop() {
	c.tee.mu.Lock()
	delete(c.tee.clients, c)
	c.tee.mu.Unlock()
	c.mu.Lock()
	c.queue = nil
	c.mu.Unlock()
	c.end()
}

// notify wakes the receiver of a channel with capacity 1.
func notify(ch chan struct{}) {
	select {
	case ch <- struct{}{}:
	default:
	}
}
