package memory

import (
	"bufio"
	"bytes"
	"os"
	"path/filepath"
	"runtime/debug"
	"strconv"
	"strings"
)

// limitShare is the Go runtime's soft memory limit, as a percentage of the available memory. The rest is left for the
// binary itself, the containers and the page cache.
const limitShare = 60

// SetLimit sets the garbage collector's memory limit from the memory available to this process. It does nothing
// if GOMEMLIMIT is set.
func SetLimit() {
	if os.Getenv("GOMEMLIMIT") != "" {
		return
	}
	if available := available("/"); available > 0 {
		debug.SetMemoryLimit(int64(available / 100 * limitShare))
	}
}

// available returns the minimum of the host's memory and this process's cgroup limits, in bytes, or 0 if unknown. It
// reads /proc and /sys relative to root.
func available(root string) uint64 {
	least := uint64(0)
	note := func(limit uint64) {
		if limit > 0 && (least == 0 || limit < least) {
			least = limit
		}
	}
	note(field(filepath.Join(root, "proc/meminfo"), "MemTotal:") << 10)
	groups, err := os.ReadFile(filepath.Join(root, "proc/self/cgroup"))
	if err != nil {
		return least
	}
	mounts := filepath.Join(root, "sys/fs/cgroup")
	for line := range strings.Lines(string(groups)) {
		parts := strings.SplitN(strings.TrimSpace(line), ":", 3)
		switch {
		case len(parts) < 3:
		case parts[1] == "memory": // cgroup v1; the hierarchical limit includes those of ancestors
			note(field(filepath.Join(mounts, "memory", parts[2], "memory.stat"), "hierarchical_memory_limit"))
		case parts[1] == "": // cgroup v2
			for group := parts[2]; ; group = filepath.Dir(group) {
				note(number(filepath.Join(mounts, group, "memory.max")))
				if group == "/" || group == "." {
					break
				}
			}
		}
	}
	return least
}

// field returns the value for a name in a file of "name value" lines, or 0 if the name is missing.
func field(path, name string) uint64 {
	data, err := os.ReadFile(path)
	if err != nil {
		return 0
	}
	for lines := bufio.NewScanner(bytes.NewReader(data)); lines.Scan(); {
		if parts := strings.Fields(lines.Text()); len(parts) > 1 && parts[0] == name {
			n, _ := strconv.ParseUint(parts[1], 10, 64)
			return n
		}
	}
	return 0
}

// number parses a file that holds a single number. It returns 0 for any other content, such as "max".
func number(path string) uint64 {
	data, err := os.ReadFile(path)
	if err != nil {
		return 0
	}
	n, _ := strconv.ParseUint(strings.TrimSpace(string(data)), 10, 64)
	return n
}
