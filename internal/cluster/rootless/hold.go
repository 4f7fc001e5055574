package rootless

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"

	"golang.org/x/sys/unix"
)

// ready is what Hold reports when the namespaces can be entered.
const ready = "ready"

// Separate makes the other namespaces of a process that is in the user namespace, and has command replace the
// process. It does not use unshare(1), whose AppArmor profile on some systems takes the rights of root away.
func Separate(command []string) error {
	runtime.LockOSThread() // they are this thread's, and the command's
	if err := unix.Unshare(unix.CLONE_NEWNS | unix.CLONE_NEWNET | unix.CLONE_NEWIPC | unix.CLONE_NEWUTS | unix.CLONE_NEWCGROUP); err != nil {
		return os.NewSyscallError("unshare", err)
	}
	if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_SLAVE, ""); err != nil {
		return os.NewSyscallError("mount", err)
	}
	return unix.Exec(command[0], command, os.Environ())
}

// Hold prepares the namespaces that this process is in, and then becomes a program that sleeps and so
// keeps them. It returns only after an error, which it has reported.
func Hold(c Config) error {
	unix.CloseOnExec(reportFD)
	report := os.NewFile(reportFD, "report")
	binary, err := exec.LookPath("sleep")
	if err = errors.Join(err, prepareMounts(c)); err != nil {
		fmt.Fprint(report, err)
		return err
	}
	if _, err := report.WriteString(ready); err != nil {
		return err
	}
	for _, stream := range []*os.File{os.Stdin, os.Stdout, os.Stderr} { // a reader of them would wait for ever
		stream.Close()
	}
	// The kernel closes the report when the program runs. Until then this process, which has several
	// threads, may look like one that has ended.
	err = unix.Exec(binary, []string{"sleep", "infinity"}, nil)
	fmt.Fprint(report, err)
	return err
}
