package rootless

import (
	"errors"
	"fmt"
	"net/netip"
	"path/filepath"
	"strconv"
	"syscall"
	"time"

	"github.com/proa-project/proa/internal/sys/aalabel"
	"github.com/proa-project/proa/internal/sys/atomicfile"
	"github.com/proa-project/proa/internal/sys/procstat"
)

// record is the saved state with which later commands find the namespaces.
type record struct {
	Holder    process `json:"holder"`              // keeps the namespaces alive
	Network   process `json:"network,omitzero"`    // pasta or slirp4netns; zero if no server has run
	Broker    process `json:"broker,omitzero"`     // creates sockets on the host; zero if no server has run
	APIPort   int     `json:"apiPort,omitempty"`   // forwarded from the host
	NodePorts string  `json:"nodePorts,omitempty"` // likewise; "" means defaultNodePorts

	Mapped     map[string][]int `json:"mapped,omitempty"`     // left out of the NodePorts
	HostRanges []netip.Prefix   `json:"hostRanges,omitempty"` // see HostRanges
}

// process identifies a process by PID and start time, because PIDs are reused.
type process struct {
	PID     int    `json:"pid"`
	Started string `json:"started"` // procstat.Process.StartTime
}

func processOf(pid int) (process, error) {
	p, err := procstat.Read(pid)
	if err != nil {
		return process{}, err
	}
	if p.State == 'Z' {
		return process{}, fmt.Errorf("process %d has exited", pid)
	}
	return process{pid, strconv.FormatUint(p.StartTime, 10)}, nil
}

func (p process) alive() bool {
	now, err := processOf(p.PID)
	return err == nil && now == p
}

// end kills the process and waits for it to exit.
func (p process) end() error {
	for deadline := time.Now().Add(10 * time.Second); p.alive(); time.Sleep(5 * time.Millisecond) {
		if err := aalabel.Kill(p.PID, syscall.SIGKILL); err != nil && !errors.Is(err, syscall.ESRCH) {
			return fmt.Errorf("stop process %d: %w", p.PID, err)
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("process %d did not exit", p.PID)
		}
	}
	return nil
}

func (c Config) recordFile() string { return filepath.Join(c.Run, "namespaces.json") }

// load returns the record of the last namespaces; an empty one if there is none.
func (c Config) load() (r record, err error) {
	if err := atomicfile.ReadJSON(c.recordFile(), &r); err != nil {
		return r, fmt.Errorf("%s: %w", c.recordFile(), err)
	}
	return r, nil
}

func (c Config) save(r record) error {
	return atomicfile.WriteJSON(c.recordFile(), r)
}
