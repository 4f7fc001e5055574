// Package procstat parses /proc/PID/stat. See proc_pid_stat(5).
package procstat

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
)

// Process is the state of a process.
type Process struct {
	Name       string
	State      byte   // for example 'Z' for a zombie
	Parent     int    // the parent's PID
	StartTime  uint64 // clock ticks since boot; with the PID, uniquely identifies the process
	StackStart uint64 // 0 if the caller lacks permission
	ExitCode   uint32 // 0 if the caller lacks permission
}

// Read returns the state of a process, or an error if it does not exist.
func Read(pid int) (Process, error) {
	text, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/stat")
	if err != nil {
		return Process{}, err
	}
	p, err := parse(string(text))
	if err != nil {
		return p, fmt.Errorf("parse /proc/%d/stat: %w", pid, err)
	}
	return p, nil
}

func parse(text string) (p Process, err error) {
	// The second field is the parenthesized process name, which may itself contain spaces and parentheses.
	from, to := strings.IndexByte(text, '('), strings.LastIndexByte(text, ')')
	if from < 0 || to < from {
		return p, fmt.Errorf("no process name in %q", text)
	}
	fields := strings.Fields(text[to+1:])
	const first = 3 // field number of fields[0] in proc_pid_stat(5)
	if len(fields) <= 52-first {
		return p, fmt.Errorf("too few fields after the process name: %d", len(fields))
	}
	number := func(field, bits int) uint64 {
		n, failed := strconv.ParseUint(fields[field-first], 10, bits)
		err = errors.Join(err, failed)
		return n
	}
	p = Process{
		Name: text[from+1 : to], State: fields[0][0], Parent: int(number(4, 31)),
		StartTime: number(22, 64), StackStart: number(28, 64), ExitCode: uint32(number(52, 32)),
	}
	return p, err
}
