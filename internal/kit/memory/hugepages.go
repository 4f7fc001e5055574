package memory

import (
	"fmt"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// avoidHugePages switches transparent huge pages off for the memory that the process has now. Where they are always on, as on
// Debian, the kernel's khugepaged would take back what the garbage collector has returned: it fills up any 2 MiB in which one
// page is in use. Memory that a busy process maps later gets huge pages again. So do its children, which
// PR_SET_THP_DISABLE would prevent.
func avoidHugePages() error {
	maps, err := os.ReadFile("/proc/self/maps")
	if err != nil {
		return err
	}
	for line := range strings.Lines(string(maps)) {
		const noFile = "0"
		if fields := strings.Fields(line); len(fields) < 5 || fields[1] != "rw-p" || fields[4] != noFile {
			continue
		}
		var m mapping
		if _, err := fmt.Sscanf(line, "%x-%x", &m.from, &m.to); err != nil {
			return fmt.Errorf("read own mappings: %w", err)
		}
		// It fails on kernels without huge pages, and for the stack of a thread that has ended meanwhile.
		_ = advise(m.from, m.to, unix.MADV_NOHUGEPAGE)
	}
	return nil
}
