package torture

import (
	"fmt"
	"syscall"
	"testing"
	"time"
)

// TestKills kills the server, the keeper or both at random moments while clients write and pods end.
func TestKills(t *testing.T) {
	r := newRandom(t)
	v := start(t, newCluster(t))
	writes, counts := v.write(4), v.count()
	rounds := 3
	if long {
		rounds = 40
	}
	var ended []exits
	for i := range rounds {
		status, err := v.Status(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		ended = append(ended, v.runExits(r, fmt.Sprintf("exits-%d", i)))
		// A start takes some tens of milliseconds: every other kill is aimed at it.
		time.Sleep(time.Duration(r.Int64N(int64([]time.Duration{40 * time.Millisecond, 1500 * time.Millisecond}[i%2]))))
		victims := [][]int{{status.PID}, {status.KeeperPID}, {status.PID, status.KeeperPID}}[r.IntN(3)]
		for _, pid := range victims {
			if pid == 0 {
				t.Fatalf("no process to kill: %+v", status)
			}
			if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(time.Duration(r.IntN(1000)) * time.Millisecond)
		v.up()
	}
	writes()
	counts()
	v.checkExits(ended)
}
