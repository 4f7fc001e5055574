package memory

import (
	"runtime"
	"runtime/debug"
	"testing"
)

func TestShort(t *testing.T) {
	before := debug.SetMemoryLimit(200 << 20)
	defer debug.SetMemoryLimit(before)
	runtime.GC()
	if Short() {
		t.Error("short of memory with an empty heap")
	}
	data := make([]byte, 160<<20)
	runtime.GC()
	if !Short() {
		t.Error("not short of memory with 160 of 200 MiB in use")
	}
	runtime.KeepAlive(data)
}
