package memory

import (
	"fmt"
	"os"
	"runtime/debug"

	"golang.org/x/sys/unix"
)

// ReleaseHeap collects garbage and returns the free memory to the kernel.
//
// It disables transparent huge pages for the current mappings. Where they are always enabled, as on Debian, khugepaged
// would undo the release by filling any 2 MiB range that has one page in use. Later mappings and child processes still
// get huge pages, which PR_SET_THP_DISABLE would prevent.
func ReleaseHeap() error {
	list, err := ownMappings(false)
	for _, m := range list {
		if m.writable && m.file == "" {
			// It fails on kernels without huge pages, and for the stack of a thread that has ended meanwhile.
			_ = m.advise(unix.MADV_NOHUGEPAGE)
		}
	}
	debug.FreeOSMemory()
	return err
}

// ReleaseBinary removes the binary's code and constants from this process's resident memory. They stay in the page
// cache, and the kernel maps a page again when it is used. Huge pages are switched off for them: those make the start
// quick, but hold mostly code that never runs.
func ReleaseBinary() error {
	path, err := os.Readlink("/proc/self/exe")
	if err != nil {
		return err
	}
	list, err := ownMappings(true)
	if err != nil {
		return err
	}
	for _, m := range list {
		if !m.isUnchanged(path) {
			continue
		}
		// It fails on kernels without huge pages, where it is not needed.
		_ = m.advise(unix.MADV_NOHUGEPAGE)
		if err := m.advise(unix.MADV_DONTNEED); err != nil {
			return fmt.Errorf("release the binary's pages: %w", err)
		}
	}
	return nil
}

// isUnchanged reports whether all pages of the mapping can be read from the file again. Those of writable data can't,
// nor the relocations that the dynamic linker wrote before it made them read-only.
func (m mapping) isUnchanged(file string) bool { return m.file == file && !m.writable && !m.changed }
