package process

import (
	"os"
	"os/exec"
	"slices"
	"testing"

	"golang.org/x/sys/unix"
)

func TestArgumentsOfARunningProcess(t *testing.T) {
	if got := Arguments(os.Getpid()); !slices.Equal(got, os.Args) {
		t.Errorf("got %q of this process, want %q", got, os.Args)
	}
	cmd := exec.Command("true")
	if err := cmd.Run(); err != nil {
		t.Fatal(err)
	}
	if got := Arguments(cmd.Process.Pid); got != nil {
		t.Errorf("got %q of a process that has exited", got)
	}
}

// TestCloseOnExec checks that descriptors inherited from the shell do not leak into the server.
func TestCloseOnExec(t *testing.T) {
	inherited, err := unix.Dup(0)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(inherited)
	CloseOnExec()
	if flags, err := unix.FcntlInt(uintptr(inherited), unix.F_GETFD, 0); err != nil || flags&unix.FD_CLOEXEC == 0 {
		t.Errorf("flags %x, %v", flags, err)
	}
}
