// Package stack grows the stack of a new goroutine at once.
package stack

import "runtime"

// room is how much stack an API request or an action of a pod needs.
const room = 24 << 10

// Grow makes room for deep calls. A goroutine begins with a few kilobytes of stack, which Go doubles and copies each time they are
// full, with a correction of every pointer into it. That costs least before there is much to copy.
func Grow() { reserve(false) }

// reserve gets its stack when it is called, whether it uses it or not.
//
//go:noinline
func reserve(use bool) {
	if use {
		var space [room]byte
		runtime.KeepAlive(&space)
	}
}
