package contain

import (
	"fmt"
	"runtime/debug"
	"sync"
	"sync/atomic"
)

// Group is a sync.WaitGroup for the goroutines of a contained function. Wait raises the first of their panics in its
// caller, where the enclosing Run attributes it to the object.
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
