// Package process waits for processes through pidfds and reads their exit statuses. It supports both children and
// processes started before the keeper (container supervisor) restarted. Each wait parks one goroutine in Go's poller
// and does not occupy a thread.
package process
