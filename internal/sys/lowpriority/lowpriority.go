// Package lowpriority does work that may take its time beside work that somebody waits for.
package lowpriority

import (
	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/sys/osthread"
)

// niceness leaves such work a tenth of a processor that others want too.
const niceness = 10

// Do calls f with a low priority, which processes that f starts inherit. It returns when f has.
func Do(f func()) {
	_ = osthread.Do(func() error {
		_ = unix.Setpriority(unix.PRIO_PROCESS, unix.Gettid(), niceness)
		f()
		return nil
	})
}
