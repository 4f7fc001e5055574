package timerslack

import (
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/proa-project/proa/internal/sys/hosttest"
	"github.com/proa-project/proa/internal/sys/waittest"
)

// The test fails if a release of Go starts another thread before the monitor.
func TestOnlyTheMonitorIsSlowedDown(t *testing.T) {
	hosttest.NeedRoot(t)
	main := strconv.Itoa(os.Getpid())
	if err := os.WriteFile("/proc/"+main+"/timerslack_ns", []byte("300000"), 0); err != nil { // as if it were inherited
		t.Fatal(err)
	}
	all, err := adjust(nil)
	if err != nil {
		t.Fatal(err)
	}
	var slowed []string
	for id := range all {
		if slack, err := os.ReadFile("/proc/" + id + "/timerslack_ns"); err == nil && string(slack) != "50000\n" {
			slowed = append(slowed, id)
		}
	}
	if len(slowed) != 1 {
		t.Fatalf("threads %v have another slack than the default, want one", slowed)
	}

	// While a goroutine runs, the monitor is the thread that keeps sleeping for a fixed time.
	var stop atomic.Bool
	defer stop.Store(true)
	go func() {
		for !stop.Load() { //nolint:revive // spins on purpose
		}
	}()
	seen := 0
	waittest.Eventually(t, time.Minute, "thread "+slowed[0]+" keeps calling nanosleep", func() bool {
		if where, _ := os.ReadFile("/proc/" + slowed[0] + "/wchan"); strings.Contains(string(where), "nanosleep") {
			seen++
		}
		return seen == 5
	})
}
