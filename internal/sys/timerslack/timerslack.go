// Package timerslack slows down the Go runtime's monitor thread. While any goroutine runs, that thread wakes every 70 µs,
// and starts another thread if a system call has lasted since its previous look. For a server whose work is short bursts
// of system calls, that is up to a tenth of its CPU time. Go has no setting for the interval, but the kernel extends each sleep
// by the thread's timer slack (docs/adr/0046-a-slower-monitor-thread.md).
package timerslack

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"strconv"
	"syscall"
	"time"

	"github.com/proa-project/proa/internal/sys/pace"
)

const (
	// Default is the kernel's timer slack for the first process.
	Default = 50 * time.Microsecond
	// monitorSlack delays the replacement of a thread that blocks in a system call by up to twice its value.
	monitorSlack = 500 * time.Microsecond
	// checkPeriod is the interval at which new threads, which may have inherited monitorSlack, are reset.
	checkPeriod = 10 * time.Second
)

// Run keeps the monitor thread at monitorSlack and all others at Default, until ctx is canceled. It needs CAP_SYS_NICE.
func Run(ctx context.Context) error {
	var done map[string]bool
	for {
		var err error
		if done, err = adjust(done); err != nil || !pace.Sleep(ctx, checkPeriod) {
			return err
		}
	}
}

// adjust sets the slack of the threads that are not done, and returns all threads.
func adjust(done map[string]bool) (map[string]bool, error) {
	ids, err := threads()
	if err != nil {
		return nil, err
	}

	all := map[string]bool{}
	for i, id := range ids {
		all[id] = true
		if done[id] {
			continue
		}
		slack := Default
		if i == monitorIndex {
			slack = monitorSlack
		}
		err := os.WriteFile("/proc/"+id+"/timerslack_ns", strconv.AppendInt(nil, slack.Nanoseconds(), 10), 0)
		if exited := errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ESRCH); err != nil && !exited {
			return nil, err
		}
	}
	return all, nil
}

// monitorIndex is the position of the monitor among the threads: it is the first that the runtime starts.
const monitorIndex = 1

// threads returns the IDs of this process's threads, the oldest first.
func threads() ([]string, error) {
	dir, err := os.Open("/proc/self/task")
	if err != nil {
		return nil, err
	}
	defer dir.Close()
	return dir.Readdirnames(-1)
}
