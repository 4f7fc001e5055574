package loopback

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// process is what /proc shows of a process.
type process struct {
	cgroups string // as in proc_pid_cgroup(5)
	binary  string // the base name
}

// check rejects a client that acts for the users of a cluster. self is the process of the server.
func (p process) check(self process) error {
	if p.binary == self.binary || slices.Contains([]string{"proa", "kubelet"}, p.binary) {
		return errors.New("port forwards, probes and the nodes of other clusters have no access")
	}
	own := strings.Split(self.cgroups, "\n") // the server itself may run in a pod
	for line := range strings.SplitSeq(p.cgroups, "\n") {
		if strings.Contains(line, "kubepods") && !slices.Contains(own, line) {
			return errors.New("pods have no access")
		}
	}
	return nil
}

// readProcess reads a process's directory, which does not follow a reused PID.
func readProcess(dir *os.Root) (process, error) {
	cgroups, err := dir.ReadFile("cgroup")
	binary, binaryErr := dir.Readlink("exe") // fails once the process has begun to exit, and has left its cgroups
	return process{string(cgroups), filepath.Base(strings.TrimSuffix(binary, " (deleted)"))}, errors.Join(err, binaryErr)
}

func readSelf() (process, error) {
	dir, err := os.OpenRoot("/proc/self")
	if err != nil {
		return process{}, err
	}
	defer dir.Close()
	return readProcess(dir)
}

// holders finds the process that has a socket open. It runs one search at a time, to limit what clients can cost.
type holders struct {
	mu   sync.Mutex
	last int // the PID that was found last
}

// find tries the previous client first, which is often the Docker daemon, and then the newest processes.
func (h *holders) find(inode uint32) (process, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	entries, err := os.ReadDir("/proc")
	if err != nil {
		return process{}, err
	}
	var pids []int
	for _, e := range entries {
		if pid, err := strconv.Atoi(e.Name()); err == nil {
			pids = append(pids, pid)
		}
	}
	slices.Sort(pids)
	for _, pid := range slices.Backward(append(pids, h.last)) {
		if p, ok := holding(pid, fmt.Sprintf("socket:[%d]", inode)); ok {
			h.last = pid
			return p, nil
		}
	}
	return process{}, errors.New("the client is no process that the server can see")
}

// holding returns a process if one of its descriptors links to target.
func holding(pid int, target string) (p process, ok bool) {
	dir, err := os.OpenRoot(fmt.Sprint("/proc/", pid))
	if err != nil {
		return p, false
	}
	defer dir.Close()
	descriptors, err := dir.OpenRoot("fd")
	if err != nil {
		return p, false
	}
	defer descriptors.Close()
	list, err := descriptors.Open(".")
	if err != nil {
		return p, false
	}
	defer list.Close()
	names, _ := list.Readdirnames(0) // fails if the process exits
	for _, name := range names {
		if link, _ := descriptors.Readlink(name); link == target {
			p, err = readProcess(dir)
			return p, err == nil
		}
	}
	return p, false
}
