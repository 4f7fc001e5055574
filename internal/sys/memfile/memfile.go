// Package memfile creates immutable files in memory, for content that is passed to untrusted processes.
package memfile

import (
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// Seals are the memfd seals applied to every file that this package returns. They forbid all changes to the content.
const Seals = unix.F_SEAL_SEAL | unix.F_SEAL_SHRINK | unix.F_SEAL_GROW | unix.F_SEAL_WRITE

// Sealed returns a sealed memfd with the given content. The name appears in /proc.
func Sealed(name string, content []byte) (*os.File, error) { return create(name, content, 0) }

// Executable returns a sealed memfd with a copy of binary, to be executed through /proc/self/fd. Processes that do not
// trust each other must not share a copy, because sealing does not prevent chmod or chown through /proc/PID/exe.
func Executable(name string, binary []byte) (*os.File, error) {
	f, err := create(name, binary, unix.MFD_EXEC)
	if errors.Is(err, unix.EINVAL) { // kernels before 6.3 neither support nor need MFD_EXEC
		f, err = create(name, binary, 0)
	}
	if err != nil {
		return nil, err
	}
	defer f.Close()
	// Move the file to a high descriptor, because os.StartProcess overwrites low descriptors before exec
	// (go.dev/issue/61751).
	fd, err := unix.FcntlInt(f.Fd(), unix.F_DUPFD_CLOEXEC, 100)
	if err != nil {
		return nil, fmt.Errorf("duplicate %s: %w", name, err)
	}
	return os.NewFile(uintptr(fd), name), nil
}

func create(name string, content []byte, flags int) (*os.File, error) {
	fd, err := unix.MemfdCreate(name, unix.MFD_CLOEXEC|unix.MFD_ALLOW_SEALING|flags)
	if err != nil {
		return nil, fmt.Errorf("memfd_create %s: %w", name, err)
	}
	f := os.NewFile(uintptr(fd), name)
	if _, err = f.Write(content); err == nil {
		_, err = unix.FcntlInt(f.Fd(), unix.F_ADD_SEALS, Seals)
	}
	if err != nil {
		_ = f.Close()
		return nil, fmt.Errorf("seal %s: %w", name, err)
	}
	return f, nil
}
