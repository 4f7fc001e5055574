//go:build !linux

package driver

import (
	"errors"
	"os"
)

// caller returns the process that has invoked proa.
func caller() (pid int, err error) {
	if pid = os.Getppid(); pid <= 1 {
		return 0, errors.New("the calling process has already exited")
	}
	return pid, nil
}
