//go:build seccomp

package oci

import (
	"encoding/binary"
	"errors"
	_ "unsafe" // for go:linkname

	"github.com/opencontainers/runc/libcontainer/configs"
	// Imported for generatePatch, which is reached through go:linkname.
	_ "github.com/opencontainers/runc/libcontainer/seccomp/patchbpf"
	"golang.org/x/net/bpf"
)

// generatePatch returns the BPF instructions that libcontainer prepends to libseccomp's filter. They make system calls
// newer than the profile fail with ENOSYS, so that programs fall back to older calls. libcontainer does not export this
// function.
//
//go:linkname generatePatch github.com/opencontainers/runc/libcontainer/seccomp/patchbpf.generatePatch
func generatePatch(profile *configs.Seccomp) ([]bpf.Instruction, error)

// completeFilter builds the BPF filter that libcontainer would load for profile, as an array of struct sock_filter. The
// record argument is the compiled profile, in the format written by seccomp_cache.c.
func completeFilter(profile *configs.Seccomp, record []byte) ([]byte, error) {
	const head = 16 // header size: magic number (8 bytes), syscall list length (4), BPF program length (4)
	if len(record) < head {
		return nil, errors.New("corrupt seccomp profile record")
	}
	calls, length := binary.NativeEndian.Uint32(record[8:]), binary.NativeEndian.Uint32(record[12:])
	program := record[head:]
	if uint64(calls)+uint64(length) != uint64(len(program)) {
		return nil, errors.New("corrupt seccomp profile record")
	}
	patch, err := generatePatch(profile)
	if err != nil {
		return nil, err
	}
	instructions, err := bpf.Assemble(patch)
	if err != nil {
		return nil, err
	}
	var filter []byte
	for _, i := range instructions {
		filter = binary.NativeEndian.AppendUint16(filter, i.Op)
		filter = append(filter, i.Jt, i.Jf)
		filter = binary.NativeEndian.AppendUint32(filter, i.K)
	}
	return append(filter, program[calls:]...), nil
}
