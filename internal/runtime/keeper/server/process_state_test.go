package server_test

import (
	"context"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/opencontainers/runtime-spec/specs-go"
	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/runtime/keeper"
	"github.com/proa-project/proa/internal/runtime/keeper/keepertest"
)

// procFile returns a file of /proc/PID, or "" if it cannot be read.
func procFile(pid int, name string) string {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/%s", pid, name))
	return string(text)
}

func shell(script string) *specs.Process {
	return &specs.Process{Args: []string{"sh", "-c", script}, Cwd: "/", Env: []string{"PATH=/bin"}}
}

// oddCaller starts its arguments with unusual values of the attributes that a process inherits.
const oddCaller = `#!/bin/sh -e
umask 077
ulimit -S -s 1024; ulimit -S -t 1000; ulimit -S -n 300; ulimit -S -l 16; ulimit -S -c 0
echo 0x7 >/proc/self/coredump_filter
echo 1000000 >/proc/self/timerslack_ns
[ ! -e /proc/self/loginuid ] || printf 1000 >/proc/self/loginuid
exec 9</
exec nice -n 5 ionice -c 2 -n 7 chrt --batch 0 taskset 1 setarch -R env --ignore-signal=HUP,INT,TSTP,TTOU --block-signal=USR1 LEAK=1 `

func TestNothingIsInheritedFromTheCaller(t *testing.T) {
	caller := filepath.Join(t.TempDir(), "caller")
	noError(t, os.WriteFile(caller, []byte(oddCaller+keepertest.Build(t).Keeper+` "$@"`), 0o755))
	bothWays(t, func(t *testing.T, k *keepertest.Real) {
		noError(t, unix.Prctl(unix.PR_SET_THP_DISABLE, 1, 0, 0, 0))
		odd := keepertest.Start(t, func(c *keeper.LaunchConfig) {
			c.Program, c.Libcontainer = caller, strings.HasSuffix(t.Name(), "libcontainer")
		})
		noError(t, unix.Prctl(unix.PR_SET_THP_DISABLE, 0, 0, 0, 0))
		got, want := attributesOfAPod(t, odd), attributesOfAPod(t, k)
		if got != want {
			t.Errorf("the caller's attributes show:\n%s", difference(got, want))
		}
	})
}

var inheritedStatus = regexp.MustCompile(`(?m)^(Umask|SigBlk|SigIgn|Cpus_allowed|THP_enabled):.*$`)

// attributesOfAPod describes pause, a container's process and an exec'd one.
func attributesOfAPod(t *testing.T, k *keepertest.Real) string {
	sb := k.Sandbox(t)
	c := k.Request(t, sb, "c", "sleep", "1000")
	st, err := k.Client.Run(bounded(t), c)
	noError(t, err)
	session, err := k.Client.Exec(bounded(t), keeper.Exec{ContainerID: c.ID, Process: c.Spec.Process})
	noError(t, err)
	defer session.Close()
	var lines []string
	for _, pid := range []int{sb.PID, st.PID, session.PID()} {
		keepertest.Eventually(t, "the command runs", func() bool {
			return procFile(pid, "comm") == "sleep\n" && procFile(pid, "environ") != "" || pid == sb.PID && procFile(pid, "fdinfo/6") == ""
		})
		lines = append(lines, inheritedStatus.FindAllString(procFile(pid, "status"), -1)...)
		for _, name := range []string{"limits", "personality", "timerslack_ns", "coredump_filter", "loginuid", "environ"} {
			lines = append(lines, name+": "+procFile(pid, name))
		}
		scheduling, err := unix.SchedGetAttr(pid, 0)
		noError(t, err)
		ioPriority, _, _ := unix.Syscall(unix.SYS_IOPRIO_GET, 1, uintptr(pid), 0)
		descriptors, err := fs.Glob(os.DirFS(fmt.Sprintf("/proc/%d/fd", pid)), "*")
		noError(t, err)
		lines = append(lines, fmt.Sprintln("policy", scheduling.Policy, "nice", scheduling.Nice, "I/O", ioPriority, "descriptors", descriptors))
	}
	return strings.Join(lines, "\n")
}

func TestOutputStreamsAreWriteOnly(t *testing.T) {
	bothWays(t, func(t *testing.T, k *keepertest.Real) {
		if got := output(t, k, k.Sandbox(t), "c", "stat -c %A /proc/1/fd/1 /proc/1/fd/2"); got != "l-wx------\nl-wx------\n" {
			t.Errorf("modes of stdout and stderr: %q", got)
		}
	})
}

// TestHostDevNullIsReadOnlyForPods checks the mount behind the streams that are /dev/null: root in a container could change
// the mode of the host's device file through /proc/self/fd.
func TestHostDevNullIsReadOnlyForPods(t *testing.T) {
	k := keepertest.Start(t, withLauncher)
	sb := k.Sandbox(t)
	c := run(t, k, sb, "c", "sleep 1000")
	session, err := k.Client.Exec(bounded(t), keeper.Exec{ContainerID: c.ID, Process: shell("sleep 1000")})
	noError(t, err)
	defer session.Close()
	for name, pid := range map[string]int{"pause": sb.PID, "container": pidOf(t, k, c.ID), "exec": session.PID()} {
		stdin := fmt.Sprintf("/proc/%d/fd/0", pid)
		var fs unix.Statfs_t
		noError(t, unix.Statfs(stdin, &fs))
		if target, _ := os.Readlink(stdin); target != os.DevNull || fs.Flags&unix.ST_RDONLY == 0 {
			t.Errorf("%s: stdin is %s with mount flags %#x", name, target, fs.Flags)
		}
	}
}

// crun and runsc change the owner of the streams that they inherit.
func TestHostDevNullIsReadOnlyForOtherRuntimes(t *testing.T) {
	k := keepertest.Start(t)
	record := filepath.Join(t.TempDir(), "record")
	// A failing chmod shows the read-only mount. Otherwise it sets the mode that /dev/null already has.
	script := `case $7 in create | exec) chmod --reference /dev/null /proc/$$/fd/0 2>/dev/null && r=writable || r=read-only
		echo "$7 $(readlink /proc/$$/fd/0) $r" >>"$0" ;; esac; exec ` + keepertest.Crun(t) + ` "$@"`
	k.Runtime = []string{"sh", "-c", script, record}

	c := run(t, k, k.Sandbox(t), "c", "sleep 1000")
	session, err := k.Client.Exec(bounded(t), keeper.Exec{ContainerID: c.ID, Process: shell("sleep 1000")})
	noError(t, err)
	defer session.Close()

	const want = "create /dev/null read-only\nexec /dev/null read-only\n"
	if got, err := os.ReadFile(record); string(got) != want {
		t.Errorf("the runtime's stdin:\n%s%v\nwant:\n%s", got, err, want)
	}
}

func TestExecInAUserNamespaceCanOpenItsStreams(t *testing.T) {
	k := keepertest.Start(t)
	mapping := []specs.LinuxIDMapping{{ContainerID: 0, HostID: 200000, Size: 65536}}
	sb := k.Sandbox(t, func(s *keeper.Sandbox) { s.UIDMappings, s.GIDMappings = mapping, mapping })
	c := run(t, k, sb, "c", "sleep 1000", func(c *keeper.Container) { c.Spec.Linux.UIDMappings, c.Spec.Linux.GIDMappings = mapping, mapping })
	r, w, err := os.Pipe()
	noError(t, err)
	defer r.Close()
	p := shell("echo reopened >/dev/stdout")
	p.User.UID = 101
	session, err := k.Client.Exec(bounded(t), keeper.Exec{ContainerID: c.ID, Process: p, Stdout: w, Stderr: w})
	noError(t, err)
	defer session.Close()
	noError(t, w.Close())
	if got, err := io.ReadAll(r); string(got) != "reopened\n" {
		t.Errorf("output %q, %v", got, err)
	}
}

func TestSharedPIDOneRunsAsThePodsUser(t *testing.T) {
	k := keepertest.Start(t)
	for _, uid := range []uint32{0, 1000} {
		sb := k.Sandbox(t, sharePID, func(s *keeper.Sandbox) { s.User = &keeper.User{UID: uid, GID: 2000} })
		got := output(t, k, sb, fmt.Sprint("c", uid), `echo hook >/proc/1/fd/1 && grep -E '^(Uid|Gid|CapPrm|Seccomp):' /proc/1/status | busybox cut -f2`,
			func(c *keeper.Container) { c.Spec.Process.User = specs.User{UID: uid, GID: 2000} })
		if want := fmt.Sprintf("%d\n2000\n0000000000000000\n2\n", uid); got != want {
			t.Errorf("user, group, capabilities and seccomp mode of PID 1: %q, want %q", got, want)
		}
	}
}

// TestBlockedExecIsKilled makes libcontainer's init process block on a FIFO at /etc/passwd.
func TestBlockedExecIsKilled(t *testing.T) {
	k := keepertest.Start(t)
	c := run(t, k, k.Sandbox(t, sharePID), "c", "sleep 1000")
	noError(t, unix.Mkfifo(k.Rootfs+"/etc/passwd", 0o644))
	blocked := func() bool {
		for _, pid := range childrenOf(t, k.PID(t)) {
			if procFile(pid, "comm") == "runc:[2:INIT]\n" {
				return true
			}
		}
		return false
	}
	for _, giveUp := range []func(context.CancelFunc){
		func(cancel context.CancelFunc) { cancel() },
		func(context.CancelFunc) { noError(t, k.Client.Remove(bounded(t), c.ID)) },
	} {
		ctx, cancel := context.WithCancel(bounded(t))
		returned := make(chan struct{})
		go func() {
			defer close(returned)
			if session, err := k.Client.Exec(ctx, keeper.Exec{ContainerID: c.ID, Process: shell("true")}); err == nil {
				_ = session.Close()
			}
		}()
		keepertest.Eventually(t, "a blocked exec", blocked)
		giveUp(cancel)
		keepertest.Eventually(t, "no blocked exec", func() bool { return !blocked() })
		<-returned
		cancel()
	}
}

func TestErrorMentionsTinyMemoryLimit(t *testing.T) {
	k := keepertest.Start(t)
	k.Sandbox(t) // creates the parent cgroup, which stands for the pod's
	limited := false
	for _, dir := range k.CgroupDirs(t) {
		pod := filepath.Join(dir, "pod")
		noError(t, os.Mkdir(pod, 0o755))
		defer unix.Rmdir(pod)
		for _, file := range []string{"memory.limit_in_bytes", "memory.max"} {
			limited = os.WriteFile(filepath.Join(pod, file), []byte("512"), 0) == nil || limited
		}
	}
	_, err := k.Client.StartSandbox(bounded(t), keeper.Sandbox{ID: "tiny", Cgroup: k.Cgroup + "/pod/tiny"})
	if !limited || err == nil || !strings.Contains(err.Error(), "memory limit") {
		t.Errorf("limit set: %v, error: %v", limited, err)
	}
}
