// Package stack grows the stack of a new goroutine in a single step.
package stack

import "runtime"

// room is how much stack an API request or a pod action needs.
const room = 24 << 10

// Grow preallocates stack for deep calls. A goroutine starts with a few kilobytes of stack; whenever that fills up, Go
// doubles it, copies it and adjusts every pointer into it. Growing is cheapest while there is little to copy.
func Grow() { reserve(false) }

// reserve has a large frame, so calling it grows the stack even if use is false.
//
//go:noinline
func reserve(use bool) {
	if use {
		var space [room]byte
		runtime.KeepAlive(&space)
	}
}
