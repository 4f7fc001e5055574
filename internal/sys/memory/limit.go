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

// limitShare is the part of the available memory, in percent, up to which the heap may grow before the garbage
// collector works harder. The rest is for the binary itself, for the containers and for the page cache.
const limitShare = 60

// SetLimit sets the garbage collector's memory limit from the memory that this process may
// use. A limit that the user has set with GOMEMLIMIT stays.
func SetLimit() {
	if os.Getenv("GOMEMLIMIT") != "" {
		return
	}
	if available := available("/"); available > 0 {
		debug.SetMemoryLimit(int64(available / 100 * limitShare))
	}
}

// available returns the smallest of the host's memory and the limits of this process's
// cgroups, in bytes; 0 if nothing is known. root is the directory with proc and sys.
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

// field returns the number that follows a name in a file of names and numbers; 0 if it is missing.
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

// number returns the number in a file; 0 if there is none, such as in "max".
func number(path string) uint64 {
	data, err := os.ReadFile(path)
	if err != nil {
		return 0
	}
	n, _ := strconv.ParseUint(strings.TrimSpace(string(data)), 10, 64)
	return n
}
