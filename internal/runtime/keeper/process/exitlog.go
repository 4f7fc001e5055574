package process

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/sys/filelock"
)

// ExitLog is a directory that records the exit statuses of containers orphaned by a proa-keeper exit. Kernels before
// 6.15 report an exit status only to the parent, so a restarted proa-keeper reads it from here. The log is written by
// the subreaper that inherits the containers (internal/runtime/pause/reaper.c), before it reaps each process.
type ExitLog struct {
	Dir string
	// If Only is true, Process.Wait relies on this log and ignores the exit statuses that newer kernels store in
	// pidfds, so that tests cover older kernels.
	Only bool
}

// exitRecord mirrors struct record in reaper.c.
type exitRecord struct {
	Seconds, Nanoseconds int64 // since boot
	PID, Status          int32
}

// ticksPerSecond is the unit of a process's start time: USER_HZ, which is 100 on all hosts with Linux's usual
// configuration.
const ticksPerSecond = 100

// Create creates and locks a new log file. The caller passes it to the reaper, the process that records the exits of
// orphaned containers. The file stays locked until the reaper exits, because no other process keeps it open.
func (l ExitLog) Create() (*os.File, error) {
	if err := os.MkdirAll(l.Dir, 0o700); err != nil {
		return nil, fmt.Errorf("exit log: %w", err)
	}
	f, err := os.CreateTemp(l.Dir, "")
	if err != nil {
		return nil, fmt.Errorf("exit log: %w", err)
	}
	if err := filelock.Lock(f); err != nil {
		return nil, errors.Join(fmt.Errorf("lock exit log: %w", err), f.Close(), os.Remove(f.Name()))
	}
	return f, nil
}

// Find returns the exit status of a process, if the log has a record of it.
func (l ExitLog) Find(pid int, startTime uint64) (Exit, bool) {
	files, err := os.ReadDir(l.Dir)
	if err != nil {
		return Exit{}, false
	}
	for _, file := range files {
		text, err := os.ReadFile(filepath.Join(l.Dir, file.Name()))
		if err != nil {
			continue
		}
		if exit, ok := findExit(text, pid, startTime); ok {
			return exit, true
		}
	}
	return Exit{}, false
}

// findExit returns the first exit recorded for pid at or after startTime. Other records for pid belong to other
// processes, because PIDs are reused.
func findExit(records []byte, pid int, startTime uint64) (Exit, bool) {
	for in := bytes.NewReader(records); ; {
		var r exitRecord
		if binary.Read(in, binary.NativeEndian, &r) != nil {
			return Exit{}, false
		}
		ticks := uint64(r.Seconds)*ticksPerSecond + uint64(r.Nanoseconds)*ticksPerSecond/1e9
		if int(r.PID) == pid && ticks >= startTime {
			return exitOf(unix.WaitStatus(r.Status)), true
		}
	}
}

// RemoveFinished calls read, and then removes the log files whose writers had exited before that call. read must save
// all the exit statuses that are still needed.
func (l ExitLog) RemoveFinished(read func()) {
	var finished []string
	files, _ := os.ReadDir(l.Dir) // the directory does not exist until the first Create
	for _, file := range files {
		f, err := os.Open(filepath.Join(l.Dir, file.Name()))
		if err != nil {
			continue
		}
		if filelock.TryLock(f) == nil {
			finished = append(finished, f.Name())
		}
		_ = f.Close()
	}
	read()
	for _, path := range finished {
		_ = os.Remove(path)
	}
}
