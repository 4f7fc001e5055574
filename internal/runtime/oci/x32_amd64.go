package oci

import (
	"bytes"
	"os"

	"golang.org/x/sys/unix"
)

// x32Bit marks the system calls of the x32 ABI (arch/x86/include/uapi/asm/unistd.h).
const x32Bit = 0x40000000

// hasX32 reports whether the kernel supports the rarely used x32 ABI, by making an x32 system call. A seccomp filter
// could kill the process for that call, so if a filter may be active, hasX32 skips the call and returns true.
func hasX32() bool {
	status, err := os.ReadFile("/proc/self/status")
	if err != nil || !bytes.Contains(status, []byte("\nSeccomp:\t0\n")) {
		return true
	}
	_, _, errno := unix.RawSyscall(x32Bit|unix.SYS_GETPID, 0, 0, 0)
	return errno != unix.ENOSYS
}
