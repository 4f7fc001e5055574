// Package osthread runs functions that permanently change their OS thread, such as its namespaces or priority.
package osthread

import "runtime"

// Do calls f on a thread that runs nothing else afterwards, and returns its error.
func Do(f func() error) error {
	done := make(chan error, 1)
	go func() {
		runtime.LockOSThread() // never unlocked, so that the thread exits with the goroutine
		done <- f()
	}()
	return <-done
}
