package memory

import (
	"fmt"
	"os"
	"runtime/debug"

	"golang.org/x/sys/unix"
)

// ReleaseHeap collects garbage and returns the free memory to the kernel.
//
// ReleaseHeap also disables transparent huge pages (THP) for the existing mappings. Where THP is set to "always", as on
// Debian, khugepaged would otherwise turn partly used 2 MiB ranges into huge pages and so take the memory back. It uses
// madvise rather than PR_SET_THP_DISABLE, so that later mappings and child processes still get huge pages.
func ReleaseHeap() error {
	list, err := ownMappings(false)
	for _, m := range list {
		if m.writable && m.file == "" {
			// Ignore errors: madvise fails on kernels without huge pages, and for the stack of a thread that has since exited.
			_ = m.advise(unix.MADV_NOHUGEPAGE)
		}
	}
	debug.FreeOSMemory()
	return err
}

// ReleaseBinary removes the binary's code and constants from this process's resident memory. They stay in the page
// cache and are faulted back in on use. It also disables huge pages for those mappings: huge pages speed up startup,
// but mostly hold code that never runs.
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
		// Ignore errors: madvise fails on kernels without huge pages, where there is nothing to disable.
		_ = m.advise(unix.MADV_NOHUGEPAGE)
		if err := m.advise(unix.MADV_DONTNEED); err != nil {
			return fmt.Errorf("release the binary's pages: %w", err)
		}
	}
	return nil
}

// isUnchanged reports whether all pages of the mapping can be reloaded from file. It returns false if the mapping is
// writable or has modified pages, such as those relocated by the dynamic linker.
func (m mapping) isUnchanged(file string) bool { return m.file == file && !m.writable && !m.changed }
