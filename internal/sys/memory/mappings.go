package memory

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// mapping is a memory mapping that covers the address range [from, to).
type mapping struct {
	from, to uintptr
	writable bool
	file     string // "" for an anonymous mapping
	changed  bool   // the mapping has pages that are not file-backed
}

// ownMappings returns this process's memory mappings. If detailed is true, it also sets each mapping's changed field
// from /proc/self/smaps. That is slower, because the kernel has to walk every page.
func ownMappings(detailed bool) ([]mapping, error) {
	path := "/proc/self/maps"
	if detailed {
		path = "/proc/self/smaps"
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	list, err := readMappings(f)
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", path, err)
	}
	return list, nil
}

// readMappings reads the format of /proc/PID/maps and /proc/PID/smaps.
func readMappings(r io.Reader) (list []mapping, err error) {
	lines := bufio.NewScanner(r)
	for lines.Scan() {
		line := lines.Text()
		switch fields := strings.Fields(line); {
		case len(fields) >= 5 && !strings.HasSuffix(fields[0], ":"):
			m := mapping{writable: strings.Contains(fields[1], "w")}
			if _, err := fmt.Sscanf(fields[0], "%x-%x", &m.from, &m.to); err != nil {
				return nil, err
			}
			if i := strings.Index(line, " /"); i >= 0 { // a path may have spaces
				m.file = line[i+1:]
			}
			list = append(list, m)
		case len(fields) >= 2 && fields[0] == "Anonymous:" && len(list) > 0:
			list[len(list)-1].changed = fields[1] != "0"
		}
	}
	return list, lines.Err()
}

// advise calls madvise(2).
func (m mapping) advise(advice int) error {
	if _, _, errno := unix.Syscall(unix.SYS_MADVISE, m.from, m.to-m.from, uintptr(advice)); errno != 0 {
		return errno
	}
	return nil
}
