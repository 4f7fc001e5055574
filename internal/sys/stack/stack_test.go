package stack

import (
	"runtime/metrics"
	"sync"
	"testing"
)

// TestGrow measures the stacks of many goroutines that have called Grow.
func TestGrow(t *testing.T) {
	const goroutines = 1000
	stacks := func() uint64 {
		s := []metrics.Sample{{Name: "/memory/classes/heap/stacks:bytes"}}
		metrics.Read(s)
		return s[0].Value.Uint64()
	}
	before, end := stacks(), make(chan struct{})
	var begun, ended sync.WaitGroup
	begun.Add(goroutines)
	for range goroutines {
		ended.Go(func() {
			Grow()
			begun.Done()
			<-end
		})
	}
	begun.Wait()
	if got := stacks() - before; got < goroutines*room {
		t.Errorf("the stacks have %d bytes each, want at least %d", got/goroutines, room)
	}
	close(end)
	ended.Wait()
}
