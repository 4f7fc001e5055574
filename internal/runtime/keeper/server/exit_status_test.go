package server_test

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/runtime/keeper"
	"github.com/proa-project/proa/internal/runtime/keeper/keepertest"
)

// asOnOldKernels keeps the keeper from reading exit statuses from pidfds, which needs Linux 6.15.
func asOnOldKernels(c *keeper.LaunchConfig) { c.ExitLogOnly = true }

// A keeper may be killed after it has learned of an exit, but before it has updated the container's record. The test
// produces that state by restoring the earlier record.
func TestExitStatusSurvivesUntilItIsRecorded(t *testing.T) {
	for _, orphaned := range []bool{false, true} {
		t.Run(fmt.Sprint("orphaned-", orphaned), func(t *testing.T) {
			must := func(err error) {
				if err != nil {
					t.Fatal(err)
				}
			}
			k := keepertest.Start(t, asOnOldKernels)
			sb := k.Sandbox(t)
			crash(t, k, nil) // the next reaper does not inherit the sandbox, so it exits with the container
			r := run(t, k, sb, "c", "exec sleep 1000")
			pid, file := status(t, k, r.ID).PID, recordFile(k, r.ID)
			running, err := os.ReadFile(file)
			must(err)
			kill := func() {
				must(unix.Kill(pid, unix.SIGKILL))
				keepertest.Gone(t, pid)
			}
			if orphaned {
				crash(t, k, kill)
			} else {
				kill()
			}
			before := wait(t, k, r.ID)
			crash(t, k, func() { must(os.WriteFile(file, running, 0o600)) })
			for i, st := range []keeper.ContainerStatus{before, wait(t, k, r.ID)} {
				if !st.ExitKnown || st.ExitCode != 137 || st.Signal != 9 {
					t.Errorf("status %d: %+v", i, st)
				}
			}
		})
	}
}

// The exit code 255 means that the command never ran, but only if the record says that the start was not completed.
func TestAnInterruptedStartIsAStartError(t *testing.T) {
	k := keepertest.Start(t, asOnOldKernels)
	r := run(t, k, k.Sandbox(t), "c", "trap 'exit 255' TERM; echo ready; while :; do sleep 0.01; done")
	file := recordFile(k, r.ID)
	running, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	keepertest.Eventually(t, "trap set", func() bool { return keepertest.ReadLog(t, r.LogPath, "stdout") == "ready\n" })
	if err := k.Client.Signal(bounded(t), r.ID, unix.SIGTERM, false); err != nil {
		t.Fatal(err)
	}
	if st := wait(t, k, r.ID); st.ExitCode != 255 || st.StartError != "" {
		t.Errorf("after a completed start: %+v", st)
	}
	crash(t, k, func() {
		if err := os.WriteFile(file, bytes.Replace(running, []byte(`"Starting":false`), []byte(`"Starting":true`), 1), 0o600); err != nil {
			t.Fatal(err)
		}
	})
	if st := wait(t, k, r.ID); st.ExitCode != keeper.StartExitCode || st.StartError == "" {
		t.Errorf("after an interrupted start: %+v", st)
	}
}

func TestKilledRightAfterAnExitIsRecorded(t *testing.T) {
	k := keepertest.Start(t)
	sb := k.Sandbox(t)
	r := run(t, k, sb, "c", "exec sleep 1000")
	pid, file := status(t, k, r.ID).PID, recordFile(k, r.ID)
	crash(t, k, func() {
		if err := unix.Kill(pid, unix.SIGKILL); err != nil {
			t.Fatal(err)
		}
		keepertest.Gone(t, pid)
		running, err := os.ReadFile(file)
		if err == nil {
			err = os.WriteFile(file, bytes.Replace(running, []byte(`"running"`), []byte(`"exited"`), 1), 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	})
	if got := storedNames(t, sb); len(got) > 0 {
		t.Errorf("leaked descriptors: %q", got)
	}
	for _, dir := range k.CgroupDirs(t) {
		if _, err := os.Stat(filepath.Join(dir, r.ID)); err == nil {
			t.Errorf("leaked a cgroup in %s", dir)
		}
	}
}
