// Package oci starts containers with libcontainer. It is the only package that imports libcontainer, whose Go API
// changes in minor releases, and only proa-keeper links it: libcontainer executes /proc/self/exe for every container,
// so the binary that calls it must be small.
//
// The package owns the directory with libcontainer's state and keeps almost nothing in memory: a container's
// configuration takes 100 KB with its seccomp profile, so it is loaded again for the few calls that need it. The
// package starts processes; the keeper (container supervisor) waits for them.
package oci
