package oci

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/runtime/oci/launch"
	"github.com/proa-project/proa/internal/sys/procstat"
)

// initNames are the possible names of a container's init process before it executes the container's command.
var initNames = []string{"runc:[2:INIT]", launch.Name}

// finishTimeout is how long the init process may take to execute the command. Less than a millisecond is usual.
const finishTimeout = 10 * time.Second

// FinishStart completes a Start that was interrupted because the keeper (container supervisor) exited. The init process
// may still be waiting, or may already have executed the command. running is false if the process has exited; its exit
// code then shows whether the command ran.
func (r *Runtime) FinishStart(id string, pid int) (running bool, err error) {
	// The init process blocks until this FIFO has a reader. A completed Start removes the FIFO.
	path := r.fifo(id)
	fifo, err := os.OpenFile(path, os.O_RDONLY|unix.O_NONBLOCK, 0)
	switch {
	case err == nil:
		defer fifo.Close()
		defer os.Remove(path)
	case !errors.Is(err, os.ErrNotExist):
		return false, fmt.Errorf("finish the start: %w", err)
	}
	for began := time.Now(); time.Since(began) < finishTimeout; time.Sleep(time.Millisecond) {
		p, err := procstat.Read(pid)
		switch {
		case err != nil || p.State == 'Z' || p.State == 'X':
			return false, nil
		case !slices.Contains(initNames, p.Name):
			return true, nil
		}
	}
	return false, errors.New("the container's init process did not execute its command")
}
