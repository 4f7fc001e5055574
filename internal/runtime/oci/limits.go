package oci

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/moby/sys/userns"
	"github.com/opencontainers/runtime-spec/specs-go"
	"golang.org/x/sys/unix"
)

// rlimits maps OCI rlimit names to setrlimit(2) resource numbers.
var rlimits = map[string]int{
	"RLIMIT_CPU": unix.RLIMIT_CPU, "RLIMIT_FSIZE": unix.RLIMIT_FSIZE, "RLIMIT_DATA": unix.RLIMIT_DATA,
	"RLIMIT_STACK": unix.RLIMIT_STACK, "RLIMIT_CORE": unix.RLIMIT_CORE, "RLIMIT_RSS": unix.RLIMIT_RSS,
	"RLIMIT_NPROC": unix.RLIMIT_NPROC, "RLIMIT_NOFILE": unix.RLIMIT_NOFILE, "RLIMIT_MEMLOCK": unix.RLIMIT_MEMLOCK,
	"RLIMIT_AS": unix.RLIMIT_AS, "RLIMIT_LOCKS": unix.RLIMIT_LOCKS, "RLIMIT_SIGPENDING": unix.RLIMIT_SIGPENDING,
	"RLIMIT_MSGQUEUE": unix.RLIMIT_MSGQUEUE, "RLIMIT_NICE": unix.RLIMIT_NICE, "RLIMIT_RTPRIO": unix.RLIMIT_RTPRIO,
	"RLIMIT_RTTIME": unix.RLIMIT_RTTIME,
}

// limits describes the limits that this process can grant to containers. Without CAP_SYS_RESOURCE, inside another
// container for example, a process cannot lower oom_score_adj or raise hard limits, and an attempt would make the
// container fail to start.
type limits struct {
	unlimited   bool // the process has CAP_SYS_RESOURCE
	oomScoreAdj int
	hard        map[string]uint64
}

func currentLimits() (limits, error) {
	var l limits
	header := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
	var data [2]unix.CapUserData
	if err := unix.Capget(&header, &data[0]); err != nil {
		return l, fmt.Errorf("read own capabilities: %w", err)
	}
	// CAP_SYS_RESOURCE is effective only in the initial user namespace.
	l.unlimited = data[0].Effective&(1<<unix.CAP_SYS_RESOURCE) != 0 && !userns.RunningInUserNS()
	text, err := os.ReadFile("/proc/self/oom_score_adj")
	if err != nil {
		return l, fmt.Errorf("read own OOM score: %w", err)
	}
	if l.oomScoreAdj, err = strconv.Atoi(strings.TrimSpace(string(text))); err != nil {
		return l, fmt.Errorf("read own OOM score: %w", err)
	}
	l.hard = make(map[string]uint64, len(rlimits))
	for name, number := range rlimits {
		var r unix.Rlimit
		if err := unix.Getrlimit(number, &r); err == nil {
			l.hard[name] = r.Max
		}
	}
	return l, nil
}

// ClampProcess returns a copy of p with its rlimits and OOM score clamped to values that this process can grant.
func (r *Runtime) ClampProcess(p *specs.Process) *specs.Process {
	return r.limits.clampProcess(r.limits.withMemlock(p))
}

// withMemlock adds RLIMIT_MEMLOCK to p if it is unset. Otherwise the container would inherit this process's limit,
// which becomes unlimited as a side effect of loading a cgroup v2 device filter.
func (l limits) withMemlock(p *specs.Process) *specs.Process {
	const name = "RLIMIT_MEMLOCK"
	if p == nil || slices.ContainsFunc(p.Rlimits, func(r specs.POSIXRlimit) bool { return r.Type == name }) {
		return p
	}
	limited := *p
	limited.Rlimits = append(slices.Clone(p.Rlimits), specs.POSIXRlimit{Type: name, Soft: l.hard[name], Hard: l.hard[name]})
	return &limited
}

// clampProcess returns a copy of p clamped to l. It always sets an OOM score, because containers must not inherit this
// process's score.
func (l limits) clampProcess(p *specs.Process) *specs.Process {
	if p == nil {
		return p
	}
	clamped := *p
	if clamped.OOMScoreAdj == nil {
		clamped.OOMScoreAdj = new(int)
	}
	if l.unlimited {
		return &clamped
	}
	if adj := *clamped.OOMScoreAdj; adj < l.oomScoreAdj {
		clamped.OOMScoreAdj = &l.oomScoreAdj
	}
	clamped.Rlimits = append([]specs.POSIXRlimit(nil), p.Rlimits...)
	for i, r := range clamped.Rlimits {
		if hard, ok := l.hard[r.Type]; ok {
			clamped.Rlimits[i].Hard = min(r.Hard, hard)
			clamped.Rlimits[i].Soft = min(r.Soft, hard)
		}
	}
	return &clamped
}
