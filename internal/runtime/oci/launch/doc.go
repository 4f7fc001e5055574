// Package launch starts the first process of a container without libcontainer's init process, in a fifth of the time.
//
// A thread of the keeper (container supervisor) builds the container's file system in the container's mount namespace, with
// the mount calls that work on descriptors (fsopen(2), open_tree(2)). The container's process runs a small C program
// meanwhile (pause/launch.c), which then applies the user, capabilities and seccomp filter and executes the command.
//
// The package does what libcontainer would do for the same configuration, or fails: with ErrUnsupported for anything that it
// does not implement, and with another error if a system call fails. The command has not run in either case. The caller then
// falls back to libcontainer, so users see only libcontainer's error messages. The package never enters a running container.
// See ADR 9.
package launch
