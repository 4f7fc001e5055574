package memory

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"unsafe"
)

var onHeap []byte

func TestReclaimedHeapGetsNoHugePages(t *testing.T) {
	if _, err := os.Stat("/sys/kernel/mm/transparent_hugepage"); err != nil {
		t.Skip("the kernel has no transparent huge pages")
	}
	onHeap = make([]byte, 8<<20)
	if err := reclaim(action{heap: true}); err != nil {
		t.Fatal(err)
	}
	smaps, err := os.ReadFile("/proc/self/smaps")
	if err != nil {
		t.Fatal(err)
	}
	address := uintptr(unsafe.Pointer(unsafe.SliceData(onHeap)))
	var m mapping
	var flags []string
	for line := range strings.Lines(string(smaps)) {
		var next mapping
		if n, _ := fmt.Sscanf(line, "%x-%x", &next.from, &next.to); n == 2 {
			m = next
		}
		if strings.HasPrefix(line, "VmFlags:") && m.from <= address && address < m.to {
			flags = strings.Fields(line)
		}
	}
	if !slices.Contains(flags, "nh") {
		t.Errorf("the heap's mapping has %v", flags)
	}
}
