//go:build seccomp

package oci

/*
#cgo LDFLAGS: -Wl,--wrap=seccomp_init -Wl,--wrap=seccomp_arch_add -Wl,--wrap=seccomp_arch_remove -Wl,--wrap=seccomp_attr_set
#cgo LDFLAGS: -Wl,--wrap=seccomp_rule_add_array -Wl,--wrap=seccomp_rule_add_exact_array -Wl,--wrap=seccomp_export_bpf
#cgo LDFLAGS: -Wl,--wrap=seccomp_export_pfc -Wl,--wrap=seccomp_load -Wl,--wrap=seccomp_merge -Wl,--wrap=seccomp_reset
#include "seccomp_cache.h"
*/
import "C"

import (
	"encoding/json"
	"fmt"
	"os"
	"unsafe"

	"github.com/opencontainers/runc/libcontainer/configs"
	"github.com/opencontainers/runc/libcontainer/seccomp"
	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/sys/memfile"
)

// passedFD is the descriptor on which a process started by libcontainer inherits the precompiled seccomp program, if
// there is one. It corresponds to ExtraFiles[0].
const passedFD = 3

// useCompiledSeccomp makes libseccomp use the precompiled program in passedFD. It does nothing unless that descriptor is a
// sealed memfd.
func useCompiledSeccomp() {
	seals, err := unix.FcntlInt(passedFD, unix.F_GET_SEALS, 0)
	if err != nil || seals&memfile.Seals != memfile.Seals {
		return
	}
	var st unix.Stat_t
	if err := unix.Fstat(passedFD, &st); err != nil || st.Size == 0 {
		return
	}
	unix.CloseOnExec(passedFD) // do not leak the descriptor to the container's command
	record, err := unix.Mmap(passedFD, 0, int(st.Size), unix.PROT_READ, unix.MAP_SHARED)
	if err != nil {
		return
	}
	C.seccomp_cache_use(unsafe.Pointer(&record[0]), C.size_t(len(record)))
}

// compileSeccompAndExit reads a profile from standard input and writes the compiled program to standard output. The process
// must exit then, because libcontainer has loaded the filter into it.
func compileSeccompAndExit() {
	if err := compileSeccomp(); err != nil {
		fmt.Fprintln(os.Stderr, "compile a seccomp profile:", err)
		os.Exit(1)
	}
	os.Exit(0)
}

func compileSeccomp() error {
	var profile configs.Seccomp
	if err := json.NewDecoder(os.Stdin).Decode(&profile); err != nil {
		return err
	}
	// no_new_privs must be set on the thread that loads the filter. No LockOSThread is needed, because this code runs
	// during package initialization, which stays on the main thread.
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return err
	}
	C.seccomp_cache_record(1)
	_, err := seccomp.InitSeccomp(&profile)
	return err
}
