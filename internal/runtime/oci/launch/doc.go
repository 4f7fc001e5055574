// Package launch starts the first process of a container without libcontainer's init process, in a fifth of the time.
//
// A thread of the calling process enters the container's mount namespace and builds the file system, using the
// descriptor-based mount API (fsopen(2), open_tree(2)). Meanwhile, the container's process waits in a small C program
// (pause/launch.c). That program then applies the user, capabilities and seccomp filter, and executes the command.
//
// A container started by this package is equivalent to one started by libcontainer. If a feature is not implemented
// (ErrUnsupported) or a system call fails, the start fails before the command runs. The caller then retries with
// libcontainer, so users see only libcontainer's error messages. The package never enters a running container. See ADR
// 9.
package launch
