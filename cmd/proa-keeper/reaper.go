package main

import (
	"bytes"
	"fmt"
	"os"
	"slices"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/runtime/keeper/process"
	"github.com/proa-project/proa/internal/runtime/keeper/server"
)

// underReaperFlag indicates that the parent of this process is a reaper.
const underReaperFlag = "-under-reaper"

// resetFlag tells the keeper that restart has already re-executed it. An upgrade does not pass this flag on.
const resetFlag = "-reset"

// restart resets the keeper's inherited process attributes and re-executes the keeper, so that the reset applies to all
// of its threads. It returns only on failure.
func restart(cfg server.Config, withReaper bool) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	if err := process.ResetInherited(); err != nil {
		fmt.Fprintln(os.Stderr, "proa-keeper: containers inherit attributes of the process that started proa:", err)
	}
	args := append(slices.Clone(os.Args[1:]), resetFlag)
	if withReaper {
		fmt.Fprintln(os.Stderr, "proa-keeper: exit codes may be lost if the keeper is killed:", startReaper(cfg.Run, cfg.Pause, self, args))
	}
	return fmt.Errorf("execute %s: %w", self, syscall.Exec(self, append([]string{os.Args[0]}, args...), os.Environ()))
}

// startReaper turns this process into a reaper, which restarts the keeper as its child and records the exit statuses of
// containers that a keeper orphans (internal/runtime/pause/reaper.c). If this process was a keeper without a reaper
// before an upgrade, the reaper becomes the parent of its existing children. It returns only if no reaper can be
// started.
func startReaper(run, pause, self string, args []string) error {
	// Check that the pause binary supports reaper mode. An older binary would ignore its arguments and sleep forever.
	binary, err := os.ReadFile(pause)
	if err != nil {
		return err
	}
	if !bytes.Contains(binary, []byte("proa-reaper")) {
		return fmt.Errorf("%s is not a reaper", pause)
	}
	exits, err := server.ExitLogOf(run).Create()
	if err != nil {
		return err
	}
	defer exits.Close()
	// Duplicate the descriptor without close-on-exec, so that the reaper inherits it.
	fd, err := unix.FcntlInt(exits.Fd(), unix.F_DUPFD, 3)
	if err != nil {
		return fmt.Errorf("exit log: %w", err)
	}
	defer unix.Close(fd)
	args = append([]string{"proa-reaper", "reap", strconv.Itoa(fd), self}, args...)
	return fmt.Errorf("execute %s: %w", pause, syscall.Exec(pause, append(args, underReaperFlag), os.Environ()))
}
