package driver

import "github.com/proa-project/proa/internal/sys/process"

// caller returns the process that has invoked proa.
func caller() (pid int, err error) {
	p, err := process.Caller()
	return p.PID, err
}
