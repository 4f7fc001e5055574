// Package lowpriority runs background work at a lower CPU priority than latency-sensitive work.
package lowpriority

import (
	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/sys/osthread"
)

// niceness gives background work about a tenth of a contended CPU.
const niceness = 10

// Do calls f at low priority and waits for it to return. Processes that f starts inherit the priority.
func Do(f func()) {
	_ = osthread.Do(func() error {
		_ = unix.Setpriority(unix.PRIO_PROCESS, unix.Gettid(), niceness)
		f()
		return nil
	})
}
