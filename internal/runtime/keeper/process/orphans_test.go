package process

import (
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/proa-project/proa/internal/sys/procstat"
)

// TestOrphansAreReapedWhileOthersDie has a zombie without a waiter, while other children die more often than orphans are
// looked for, as with a probe that fails every second.
func TestOrphansAreReapedWhileOthersDie(t *testing.T) {
	orphan, watched := start(t, "exit 0"), start(t, "exit 0")
	for _, pid := range []int{orphan, watched} {
		for st, err := procstat.Read(pid); err == nil && st.State != 'Z'; st, err = procstat.Read(pid) {
			time.Sleep(time.Millisecond)
		}
	}
	synctest.Test(t, func(t *testing.T) {
		died := make(chan os.Signal)
		go reapOlder(t.Context(), died, orphanAge, func(pid int) bool { return pid == watched })
		for range 2 * orphanAge / time.Second {
			time.Sleep(time.Second)
			died <- syscall.SIGCHLD
		}
		time.Sleep(time.Second)
		synctest.Wait()
	})
	if _, err := procstat.Read(orphan); err == nil {
		t.Error("the orphan is still a zombie")
	}
	if _, err := procstat.Read(watched); err != nil {
		t.Errorf("a process with a waiter was reaped: %v", err)
	}
}
