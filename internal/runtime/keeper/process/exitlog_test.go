package process

import (
	"bytes"
	"encoding/binary"
	"os"
	"testing"
)

func TestFindExit(t *testing.T) {
	var log bytes.Buffer
	for _, r := range []exitRecord{
		{Seconds: 10, PID: 7, Status: 1 << 8},                   // an earlier process with the same PID
		{Seconds: 20, Nanoseconds: 5e8, PID: 7, Status: 2 << 8}, // the one that is looked for
		{Seconds: 30, PID: 7, Status: 3 << 8},
		{Seconds: 40, PID: 8, Status: 9}, // killed by a signal
	} {
		if err := binary.Write(&log, binary.NativeEndian, r); err != nil {
			t.Fatal(err)
		}
	}
	log.WriteString("an incomplete record")
	for _, c := range []struct {
		pid       int
		startTime uint64 // in hundredths of a second
		want      Exit
		found     bool
	}{
		{7, 500, Exit{Known: true, Code: 1}, true},
		{7, 1500, Exit{Known: true, Code: 2}, true},
		{7, 2050, Exit{Known: true, Code: 2}, true}, // it exited in the same hundredth of a second
		{7, 3100, Exit{}, false},
		{8, 0, Exit{Known: true, Code: 137, Signal: 9}, true},
		{9, 0, Exit{}, false},
	} {
		if got, found := findExit(log.Bytes(), c.pid, c.startTime); got != c.want || found != c.found {
			t.Errorf("process %d started at %d: got %+v, %t, want %+v, %t", c.pid, c.startTime, got, found, c.want, c.found)
		}
	}
}

func TestRemoveFinished(t *testing.T) {
	log := ExitLog{Dir: t.TempDir()}
	running, err := log.Create()
	if err != nil {
		t.Fatal(err)
	}
	defer running.Close()
	finished, err := log.Create()
	if err != nil {
		t.Fatal(err)
	}
	finished.Close()
	log.RemoveFinished(func() {
		if _, err := os.Stat(finished.Name()); err != nil {
			t.Errorf("a file was removed before it could be read: %v", err)
		}
		running.Close()
	})
	if _, err := os.Stat(finished.Name()); !os.IsNotExist(err) {
		t.Errorf("the file of a reaper that has exited is still there: %v", err)
	}
	if _, err := os.Stat(running.Name()); err != nil {
		t.Errorf("the file of a reaper that ran while it was read: %v", err)
	}
}
