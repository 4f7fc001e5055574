// Package ocicli starts containers with the command line of an OCI runtime, which runc, crun, gVisor's runsc and Kata
// have in common. proa-keeper uses it for the handlers of RuntimeClasses; other containers run with libcontainer
// (package oci).
//
// Every container has a directory below the root, its bundle, with the files that the runtime reads and writes. The
// processes that the runtime starts are children of the keeper as soon as the runtime's own process has exited, because
// the keeper is a subreaper.
package ocicli
