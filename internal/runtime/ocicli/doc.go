// Package ocicli starts containers through the OCI runtime CLI shared by runc, crun, gVisor's runsc and Kata.
// proa-keeper uses it for the handlers of RuntimeClasses; other containers run with libcontainer (package oci).
//
// Every container has a bundle directory under Runtime.Root with the files that the runtime reads and writes.
// proa-keeper is a subreaper, so it becomes the parent of a container's processes once the runtime exits.
package ocicli
