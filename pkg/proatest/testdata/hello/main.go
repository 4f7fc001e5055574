// Command hello is the entrypoint of a test image. It also makes a system call that the default seccomp profile denies.
package main

import (
	"fmt"
	"syscall"
)

func main() {
	_ = syscall.Unshare(syscall.CLONE_NEWUSER)
	fmt.Println("hello")
}
