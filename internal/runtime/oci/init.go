package oci

import (
	"os"

	"github.com/opencontainers/runc/libcontainer"
	// nsenter's C constructor joins and creates namespaces before the Go runtime starts threads.
	_ "github.com/opencontainers/runc/libcontainer/nsenter"
	// Without this import, libcontainer rejects every container: "not configured to set device rules".
	_ "github.com/opencontainers/cgroups/devices"
)

// Init must be called first in the process. It does not return in processes that libcontainer has started as a
// container's init, nor in those that compile a seccomp profile.
func Init() {
	if len(os.Args) < 2 {
		return
	}
	switch {
	case os.Args[1] == "init" && os.Getenv("_LIBCONTAINER_INITPIPE") != "":
		useCompiledSeccomp()
		libcontainer.Init()
	case os.Args[1] == compileArg:
		compileSeccompAndExit()
	}
}
