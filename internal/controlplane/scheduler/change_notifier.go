package scheduler

import "sync"

// ChangeNotifier calls its subscribers when something has changed. The volume and device binders embed it. The zero
// value is ready for use, from any goroutine.
type ChangeNotifier struct {
	mu        sync.Mutex
	listeners []func()
	next      chan struct{} // closed and replaced at each change; nil if Next was not called since the last change
}

// OnChange registers a function that is called after each change.
func (c *ChangeNotifier) OnChange(f func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.listeners = append(c.listeners, f)
}

// Notify calls the registered functions and closes the channel that Next returned.
func (c *ChangeNotifier) Notify() {
	c.mu.Lock()
	if c.next != nil {
		close(c.next)
		c.next = nil
	}
	listeners := c.listeners
	c.mu.Unlock()
	for _, f := range listeners {
		f()
	}
}

// Next returns a channel that is closed at the next change.
func (c *ChangeNotifier) Next() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.next == nil {
		c.next = make(chan struct{})
	}
	return c.next
}
