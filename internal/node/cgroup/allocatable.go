package cgroup

import (
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// LimitAll sets the combined limits of all pods, so that they cannot use what is reserved for the system. A memory
// limit of 0 means unlimited.
func (t *Tree) LimitAll(milliCPU, memory int64) error {
	t.allMemory = memory
	return errors.Join(
		t.write("cpu", t.base, cpuShares(t.v2, milliCPU*1024/1000)),
		t.write("memory", t.base, memoryLimit(t.v2, memory)),
	)
}

// AllMemory returns the memory limit that LimitAll has set, and the working set of all pods. It
// returns false if there is no limit or the usage cannot be read.
func (t *Tree) AllMemory() (limit, workingSet int64, ok bool) {
	dir, usageFile, inactiveKey := filepath.Join(t.dirs["memory"], t.base), "memory.usage_in_bytes", "total_inactive_file "
	if t.v2 {
		dir, usageFile, inactiveKey = filepath.Join(t.root, t.base), "memory.current", "inactive_file "
	}
	if t.allMemory == 0 {
		return 0, 0, false
	}
	usage, err := readNumber(filepath.Join(dir, usageFile), "")
	inactive, statErr := readNumber(filepath.Join(dir, "memory.stat"), inactiveKey)
	return t.allMemory, max(usage-inactive, 0), err == nil && statErr == nil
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
