package launch

import (
	"encoding/binary"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"runtime/debug"
	"strings"
	"syscall"
	"testing"

	"github.com/moby/sys/mountinfo"
	"github.com/opencontainers/cgroups"
	devices "github.com/opencontainers/cgroups/devices/config"
	"github.com/opencontainers/runc/libcontainer"
	"github.com/opencontainers/runc/libcontainer/configs"
	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/sys/hosttest"
	"github.com/proa-project/proa/internal/sys/osthread"
)

// The main thread never exits, so no goroutine may take it into another namespace.
func init() { runtime.LockOSThread() }

// TestEverySystemCallFailsClosed starts a container once for each system call that the launcher's thread and launch.c make,
// and makes that call fail. The command must then not run, or run exactly as it does without the failure.
func TestEverySystemCallFailsClosed(t *testing.T) {
	hosttest.NeedRoot(t)
	// A thread that waits for the injector in a raw system call keeps its processor and would block a collection.
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(8))
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	f := newFixture(t)
	for _, c := range []struct {
		name   string
		errno  unix.Errno
		change func(*Container)
		want   []string
	}{
		{"root", unix.EPERM, func(*Container) {}, []string{"Uid:\t0\t0\t0\t0", "CapEff:\t0000000000000001", "CapBnd:\t0000000000000001"}},
		{"user in a shared PID namespace", unix.EINVAL, func(c *Container) {
			c.Config.Namespaces.Add(configs.NEWPID, fmt.Sprintf("/proc/%d/ns/pid", f.sandbox))
			c.Config.NoNewPrivileges, c.Config.Readonlyfs = true, true
			c.Process.UID, c.Process.GID, c.Process.AdditionalGroups = 1000, 2000, []int{3000}
			c.Process.Capabilities.Inheritable, c.Process.Capabilities.Ambient = []string{"CAP_CHOWN"}, []string{"CAP_CHOWN"}
		}, []string{"Uid:\t1000\t1000\t1000\t1000", "Groups:\t3000", "CapAmb:\t0000000000000001", "NoNewPrivs:\t1"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			want, err := f.run(t, c.change, &injector{n: -1})
			check(t, err)
			for _, line := range append(c.want, "descriptors: [0 1 2]", "cwd: /tmp") {
				if !strings.Contains(want, line) {
					t.Fatalf("without a failure the container lacks %q:\n%s", line, want)
				}
			}
			calls := map[bool]int{}
			for n := 0; ; n++ {
				i := &injector{n: n, errno: c.errno}
				got, err := f.run(t, c.change, i)
				if !i.injected {
					check(t, err)
					break
				}
				calls[i.inLauncher]++
				switch {
				case err != nil:
				case got != want:
					t.Fatalf("call %d (number %d) failed and the container runs with\n%s\nwant\n%s", n, i.call, got, want)
				case i.inLauncher && i.call != unix.SYS_CHDIR: // which is tried again as the container's user
					t.Errorf("launch.c ignores the failure of call %d (number %d)", n, i.call)
				}
				if n%32 == 0 {
					runtime.GC()
				}
			}
			t.Logf("failed %d calls of the thread and %d of launch.c", calls[false], calls[true])
			if calls[false] < 100 || calls[true] < 60 {
				t.Error("the injector has missed calls")
			}
		})
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

type fixture struct {
	launcher             *Launcher
	rootfs, volume, fifo string
	sandbox              int // a process that holds the pod's namespaces
}

func newFixture(t *testing.T) *fixture {
	dir := t.TempDir()
	f := &fixture{rootfs: filepath.Join(dir, "rootfs"), volume: t.TempDir(), fifo: filepath.Join(dir, "fifo")}
	if prebuilt := os.Getenv("PROA_KEEPER_PROGRAMS"); prebuilt != "" {
		dir = prebuilt
	} else if out, err := exec.Command("../../pause/build.sh", filepath.Join(dir, "pause")).CombinedOutput(); err != nil {
		t.Fatalf("build pause: %v\n%s", err, out)
	}
	var err error
	f.launcher, err = New(filepath.Join(dir, "pause"))
	check(t, err)
	busybox, err := exec.LookPath("busybox")
	check(t, err)
	content, err := os.ReadFile(busybox)
	check(t, err)
	check(t, os.MkdirAll(filepath.Join(f.rootfs, "tmp"), 0o755))
	check(t, os.WriteFile(filepath.Join(f.rootfs, "busybox"), content, 0o755))
	check(t, unix.Mkfifo(f.fifo, 0o622))
	check(t, os.Chmod(f.fifo, 0o622))
	// As in the keeper, this stops package syscall from changing the limit in child processes.
	var files syscall.Rlimit
	check(t, syscall.Getrlimit(unix.RLIMIT_NOFILE, &files))
	check(t, syscall.Setrlimit(unix.RLIMIT_NOFILE, &files))

	sandbox := exec.Command(busybox, "sleep", "3600")
	sandbox.SysProcAttr = &syscall.SysProcAttr{Cloneflags: unix.CLONE_NEWNET | unix.CLONE_NEWIPC | unix.CLONE_NEWUTS | unix.CLONE_NEWPID}
	if err := sandbox.Start(); err != nil {
		t.Fatalf("%v; the test needs root", err)
	}
	f.sandbox = sandbox.Process.Pid
	t.Cleanup(func() {
		_ = sandbox.Process.Kill()
		// Failed starts leave zombies, which the keeper would reap, and the PID namespace waits for them.
		for err := error(nil); err == nil || err == unix.EINTR; {
			_, err = unix.Wait4(-1, nil, 0, nil)
		}
	})
	return f
}

// noCgroups leaves the process in the test's cgroups.
type noCgroups struct{ cgroups.Manager }

func (noCgroups) Apply(int) error              { return nil }
func (noCgroups) Set(*cgroups.Resources) error { return nil }

func (f *fixture) container() *Container {
	const restricted = unix.MS_NOSUID | unix.MS_NODEV | unix.MS_NOEXEC
	chown := []string{"CAP_CHOWN"}
	c := &Container{
		ID: "test", Cgroups: noCgroups{},
		Filter: binary.NativeEndian.AppendUint32(binary.NativeEndian.AppendUint32(nil, unix.BPF_RET), unix.SECCOMP_RET_ALLOW),
		Process: &libcontainer.Process{
			Args: []string{"busybox", "cat"}, Env: []string{"PATH=/missing:/"}, Cwd: "/tmp",
			Capabilities: &configs.Capabilities{Bounding: chown, Effective: chown, Permitted: chown},
			Rlimits:      []configs.Rlimit{{Type: unix.RLIMIT_NOFILE, Soft: 100, Hard: 200}},
		},
		Config: &configs.Config{
			Rootfs: f.rootfs, Cgroups: &cgroups.Cgroup{}, OomScoreAdj: new(1000), Seccomp: &configs.Seccomp{},
			Namespaces: configs.Namespaces{{Type: configs.NEWNS}, {Type: configs.NEWPID}},
			Mounts: []*configs.Mount{
				{Device: "proc", Source: "proc", Destination: "/proc", Flags: restricted},
				{Device: "tmpfs", Source: "tmpfs", Destination: "/dev", Data: "mode=755", Flags: unix.MS_NOSUID | unix.MS_RDONLY},
				{Device: "sysfs", Source: "sysfs", Destination: "/sys", Flags: restricted | unix.MS_RDONLY},
				{Device: "bind", Source: f.volume, Destination: "/dev/volume", Flags: unix.MS_BIND | unix.MS_REC | restricted,
					PropagationFlags: []int{unix.MS_PRIVATE | unix.MS_REC}, RecAttr: &unix.MountAttr{Attr_set: unix.MOUNT_ATTR_RDONLY}},
				{Device: "bind", Source: f.rootfs + "/busybox", Destination: "/dev/file", Flags: unix.MS_BIND | unix.MS_RDONLY},
			},
			Devices: []*devices.Device{
				{Path: "/dev/null", FileMode: 0o666, Gid: 5, Rule: devices.Rule{Type: devices.CharDevice, Major: 1, Minor: 3}},
			},
			MaskPaths: []string{"/proc/version", "/proc/fs", "/sys/kernel", "/missing"}, ReadonlyPaths: []string{"/proc/sys"},
		},
	}
	for kind, name := range map[configs.NamespaceType]string{configs.NEWNET: "net", configs.NEWIPC: "ipc", configs.NEWUTS: "uts"} {
		c.Config.Namespaces.Add(kind, fmt.Sprintf("/proc/%d/ns/%s", f.sandbox, name))
	}
	return c
}

// blockingPipe returns a pipe in the mode in which the keeper passes streams.
func blockingPipe(t *testing.T) (r, w *os.File) {
	var fds [2]int
	check(t, unix.Pipe2(fds[:], unix.O_CLOEXEC))
	return os.NewFile(uintptr(fds[0]), "read end"), os.NewFile(uintptr(fds[1]), "write end")
}

// run starts a container under the injector. It returns what the host sees of it, or an error if the command does not run.
func (f *fixture) run(t *testing.T, change func(*Container), i *injector) (string, error) {
	c := f.container()
	change(c)
	stdin, input := blockingPipe(t)
	defer input.Close()
	output, stdout := blockingPipe(t)
	defer output.Close()
	_, err := input.WriteString("x")
	check(t, err)
	c.Streams = [3]*os.File{stdin, stdout, nil}
	var pid int
	err = osthread.Do(func() (err error) {
		defer i.spareThread()
		if err = i.attach(); err == nil {
			pid, err = f.launcher.start(t.Context(), c, f.fifo)
		}
		return err
	})
	defer i.stop()
	_, _ = stdin.Close(), stdout.Close()
	if err != nil {
		return "", err
	}
	defer (&process{pid: pid}).kill()
	fifo, err := os.OpenFile(f.fifo, os.O_RDWR, 0)
	check(t, err)
	defer fifo.Close()
	if _, err := output.Read(make([]byte, 1)); err != nil {
		return "", fmt.Errorf("no output from the command: %w", err)
	}
	return f.observe(t, pid), nil
}

var privileges = regexp.MustCompile(`(?m)^(Umask|Uid|Gid|Groups|SigBlk|SigIgn|Cap\w+|NoNewPrivs|Seccomp\w*|Cpus_allowed):.*$`)

func (f *fixture) observe(t *testing.T, pid int) string {
	proc := fmt.Sprintf("/proc/%d/", pid)
	read := func(name string) string {
		text, err := os.ReadFile(proc + name)
		check(t, err)
		return string(text)
	}
	link := func(path string) string {
		target, err := os.Readlink(path)
		check(t, err)
		return target
	}
	session, err := unix.Getsid(pid)
	check(t, err)
	lines := append(privileges.FindAllString(read("status"), -1),
		read("limits"), read("oom_score_adj"), read("environ"), "cwd: "+link(proc+"cwd"), fmt.Sprint("session leader: ", session == pid))
	for _, name := range []string{"mnt", "pid", "net", "ipc", "uts"} {
		own := link(proc + "ns/" + name)
		lines = append(lines, fmt.Sprint(name, own == link("/proc/self/ns/"+name), own == link(fmt.Sprintf("/proc/%d/ns/%s", f.sandbox, name))))
	}
	mounts, err := mountinfo.GetMountsFromReader(strings.NewReader(read("mountinfo")), nil)
	check(t, err)
	for _, m := range mounts {
		lines = append(lines, fmt.Sprintln(m.Root, m.Mountpoint, m.Options, m.Optional, m.FSType, m.VFSOptions))
	}
	descriptors, err := fs.Glob(os.DirFS(proc+"fd"), "*")
	check(t, err)
	lines = append(lines, fmt.Sprint("descriptors: ", descriptors))
	files, err := filepath.Glob(proc + "root/dev/*")
	check(t, err)
	for _, path := range files {
		var st unix.Stat_t
		check(t, unix.Lstat(path, &st))
		lines = append(lines, fmt.Sprintln(filepath.Base(path), st.Mode, st.Uid, st.Gid, st.Rdev))
	}
	return strings.Join(lines, "\n")
}
