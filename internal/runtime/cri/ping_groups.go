package cri

import (
	"bufio"
	"fmt"
	"io"
	"math"
	"os"
)

// pingGroups returns the net.ipv4.ping_group_range value that covers all groups of this user namespace. The kernel
// rejects a range with unmapped groups.
func pingGroups() string {
	file, err := os.Open("/proc/self/gid_map")
	if err != nil {
		return "0 0" // only root's group
	}
	defer file.Close()
	return fmt.Sprintf("0 %d", lastGroup(file))
}

// lastGroup returns the highest GID in a gid_map (user_namespaces(7)), capped at the maximum for ping_group_range.
func lastGroup(gidMap io.Reader) int64 {
	last := int64(0)
	for s := bufio.NewScanner(gidMap); s.Scan(); {
		var inside, outside, length int64
		if _, err := fmt.Sscan(s.Text(), &inside, &outside, &length); err == nil {
			last = max(last, inside+length-1)
		}
	}
	return min(last, math.MaxInt32)
}
