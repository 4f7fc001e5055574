package contain

import (
	"fmt"
	"runtime/debug"
	"sync"
	"sync/atomic"
)

// Group is like sync.WaitGroup, but propagates panics: if a goroutine panics, Wait re-panics in the calling goroutine.
// Use it inside a function passed to Run or Do, which then recovers and reports the panic.
type Group struct {
	running sync.WaitGroup
	first   atomic.Pointer[string]
}

// Go calls fn in a new goroutine.
func (g *Group) Go(fn func()) {
	g.running.Go(func() {
		defer func() {
			if value := recover(); value != nil {
				g.first.CompareAndSwap(nil, new(fmt.Sprintf("%v\n%s", value, debug.Stack())))
			}
		}()
		fn()
	})
}

// Wait waits for all goroutines, and then panics if one of them did.
func (g *Group) Wait() {
	g.running.Wait()
	if first := g.first.Load(); first != nil {
		panic(*first)
	}
}
