package cgroup

import (
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
)

// LimitAll limits all pods together to the capacity minus what is reserved for the system. If that leaves no memory or no
// PIDs, the resource is not limited.
func (t *Tree) LimitAll(capacity, reserved v1.ResourceList) error {
	left := func(name v1.ResourceName) resource.Quantity {
		amount := capacity[name]
		amount.Sub(reserved[name])
		if amount.Sign() < 0 {
			return resource.Quantity{}
		}
		return amount
	}
	rest := v1.ResourceList{}
	for name := range capacity {
		rest[name] = left(name)
	}
	cpu, memory, pids := rest[v1.ResourceCPU], rest[v1.ResourceMemory], rest["pid"]
	t.allMemory.Store(memory.Value())
	errs := []error{t.write("memory", t.base, memoryLimit(t.v2, memory.Value())), t.limitHugePages(t.base, rest)}
	if t.v2 || t.dirs["pids"] != "" {
		errs = append(errs, t.write("pids", t.base, pidLimit(pids.Value())))
	}
	// A weight counts only among siblings, and it is the topmost cgroup that competes with the host's processes.
	for dir := t.base; dir != "/"; dir = filepath.Dir(dir) {
		errs = append(errs, t.write("cpu", dir, cpuShares(t.v2, cpu.MilliValue()*1024/1000)))
	}
	return errors.Join(errs...)
}

// LimitReserved applies reserved CPU, memory and PIDs to an existing cgroup of the host's daemons. CPU becomes a weight.
// The cgroup keeps its settings for resources that are not reserved.
func (t *Tree) LimitReserved(dir string, reserved v1.ResourceList) error {
	if dir = filepath.Clean("/" + dir); dir == "/" {
		return errors.New("a cgroup other than the root must be specified")
	}
	var errs []error
	if cpu, set := reserved[v1.ResourceCPU]; set {
		errs = append(errs, t.write("cpu", dir, cpuShares(t.v2, cpu.MilliValue()*1024/1000)))
	}
	if memory := reserved[v1.ResourceMemory]; !memory.IsZero() {
		errs = append(errs, t.write("memory", dir, memoryLimit(t.v2, memory.Value())))
	}
	if pids := reserved["pid"]; !pids.IsZero() && (t.v2 || t.dirs["pids"] != "") {
		errs = append(errs, t.write("pids", dir, pidLimit(pids.Value())))
	}
	return errors.Join(errs...)
}

// maxPIDs is the largest limit that the kernel accepts (PID_MAX_LIMIT).
const maxPIDs = 4 << 20

func pidLimit(n int64) setting {
	if n <= 0 || n > maxPIDs {
		return setting{"pids.max", "max"}
	}
	return setting{"pids.max", strconv.FormatInt(n, 10)}
}

// AllMemory returns the memory limit that LimitAll has set, and the working set of all pods. It
// returns false if there is no limit or the usage cannot be read.
func (t *Tree) AllMemory() (limit, workingSet int64, ok bool) {
	dir, usageFile, inactiveKey := filepath.Join(t.dirs["memory"], t.base), "memory.usage_in_bytes", "total_inactive_file "
	if t.v2 {
		dir, usageFile, inactiveKey = filepath.Join(t.root, t.base), "memory.current", "inactive_file "
	}
	if limit = t.allMemory.Load(); limit == 0 {
		return 0, 0, false
	}
	usage, err := readNumber(filepath.Join(dir, usageFile), "")
	inactive, statErr := readNumber(filepath.Join(dir, "memory.stat"), inactiveKey)
	return limit, max(usage-inactive, 0), err == nil && statErr == nil
}

// readNumber finds the first line in file that starts with prefix and parses the rest of that line as an integer.
func readNumber(file, prefix string) (int64, error) {
	data, err := os.ReadFile(file)
	if err != nil {
		return 0, err
	}
	for line := range strings.Lines(string(data)) {
		if value, found := strings.CutPrefix(line, prefix); found {
			return strconv.ParseInt(strings.TrimSpace(value), 10, 64)
		}
	}
	return 0, errors.New(file + " has no line " + prefix)
}
