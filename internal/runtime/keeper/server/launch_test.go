package server_test

import (
	"encoding/binary"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"unsafe"

	"github.com/opencontainers/runtime-spec/specs-go"
	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/runtime/keeper"
	"github.com/proa-project/proa/internal/runtime/keeper/keepertest"
)

// view prints what a container's process can see of its own state.
const view = `
cut -d' ' -f4- /proc/self/mountinfo
grep -v -E '^(Pid|PPid|Tgid|NSpid|NStgid|NSpgid|NSsid|Vm|Rss|HugetlbPages|State|FDSize|voluntary|nonvoluntary|Name|untag|SigQ)' /proc/self/status
cat /proc/self/limits /proc/self/oom_score_adj /proc/self/cgroup /proc/self/attr/current
ls -lan /dev / | sed 's/  */ /g; s/ [A-Z][a-z]* [0-9]* [0-9:]* / /; s/^\(d[^ ]*\) [0-9]* \(.* proc\)$/\1 \2/'
stat -c '%a %u %g %F' / /proc /sys /dev /dev/pts /dev/shm /dev/null /sys/fs/cgroup
env; pwd; id; umask; ls /proc/self/fd
`

// withLauncher overrides keepertest.Libcontainer.
func withLauncher(c *keeper.LaunchConfig) { c.Libcontainer = false }

// TestLaunchIsLikeLibcontainer compares what containers see that the two ways of starting one have made.
func TestLaunchIsLikeLibcontainer(t *testing.T) {
	launched := keepertest.Start(t, withLauncher)
	reference := keepertest.Start(t, func(c *keeper.LaunchConfig) { c.Libcontainer = true })
	mountCopy(t, launched.Rootfs)
	mountCopy(t, reference.Rootfs)
	for name, change := range map[string]func(*specs.Spec){
		"ordinary": func(*specs.Spec) {},
		"user": func(s *specs.Spec) {
			s.Process.User = specs.User{UID: 1000, GID: 2000, AdditionalGids: []uint32{3000, 4000}}
			s.Process.NoNewPrivileges = true
			s.Process.Cwd = "/made/for/this"
			s.Process.Env = []string{"A=1", "PATH=/nowhere:/bin", "A=2", "HOME="}
			s.Process.Capabilities = &specs.LinuxCapabilities{
				Bounding: capabilities, Permitted: capabilities, Effective: capabilities, Inheritable: capabilities, Ambient: capabilities,
			}
		},
		"privileged": func(s *specs.Spec) {
			s.Linux.Seccomp, s.Linux.MaskedPaths, s.Linux.ReadonlyPaths = nil, nil, nil
			for i := range s.Mounts {
				s.Mounts[i].Options = slices.DeleteFunc(slices.Clone(s.Mounts[i].Options), func(o string) bool { return o == "ro" })
			}
			s.Linux.Devices = []specs.LinuxDevice{{Path: "/dev/net/tun", Type: "c", Major: 10, Minor: 200, FileMode: new(os.FileMode(0o666)), UID: new(uint32(5)), GID: new(uint32(6))}}
			s.Linux.Resources.Devices = []specs.LinuxDeviceCgroup{{Allow: true, Access: "rwm"}}
		},
		"read-only": func(s *specs.Spec) {
			s.Root.Readonly = true
			s.Process.Rlimits = []specs.POSIXRlimit{{Type: "RLIMIT_NOFILE", Soft: 100, Hard: 200}}
			s.Linux.MaskedPaths = append([]string{"/proc/acpi", "/proc/scsi", "/no/such/path", "/sys/firmware/"}, s.Linux.MaskedPaths...)
		},
		"no capabilities": func(s *specs.Spec) { s.Process.Capabilities = &specs.LinuxCapabilities{} },
		"ambient but not inheritable": func(s *specs.Spec) {
			s.Process.User.UID = 1000
			s.Process.Capabilities = &specs.LinuxCapabilities{Bounding: capabilities, Permitted: capabilities, Ambient: capabilities}
		},
		"read-only dev with redundant devices": func(s *specs.Spec) {
			s.Mounts[1].Options = append(s.Mounts[1].Options, "ro")
			s.Linux.Devices = []specs.LinuxDevice{{Path: "/dev/tty", Type: "c", Major: 5}, {Path: "/dev/ptmx", Type: "c", Major: 5, Minor: 2}}
			s.Process.Env = append(s.Process.Env, "LINES=one\ntwo")
		},
		"processes of the host": func(s *specs.Spec) {
			s.Linux.Namespaces = slices.DeleteFunc(slices.Clone(s.Linux.Namespaces), func(n specs.LinuxNamespace) bool { return n.Type == specs.PIDNamespace })
		},
		"mounts": func(s *specs.Spec) {
			s.Linux.RootfsPropagation = "rslave"
			s.Mounts = append(s.Mounts,
				specs.Mount{Destination: "/etc/hosts", Type: "bind", Source: "/etc/hostname", Options: []string{"rbind", "rprivate", "ro"}},
				specs.Mount{Destination: "/data/below/it", Type: "bind", Source: "/usr", Options: []string{"rbind", "rslave", "rro", "nosuid"}},
				specs.Mount{Destination: "/data/below/it/share", Type: "bind", Source: "/tmp", Options: []string{"bind", "rw", "noexec"}},
				specs.Mount{Destination: "/link/file", Type: "bind", Source: "/etc/hostname", Options: []string{"rbind", "rprivate", "rw"}},
				specs.Mount{Destination: "/scratch", Type: "tmpfs", Source: "tmpfs", Options: []string{"ro", "mode=700", "size=1m"}})
		},
	} {
		t.Run(name, func(t *testing.T) {
			got, want := viewOf(t, launched, change), viewOf(t, reference, change)
			if got != want {
				t.Errorf("the container differs from libcontainer's:\n%s", difference(got, want))
			}
		})
	}
	if log := launched.Log(t); strings.Contains(log, "with libcontainer") {
		t.Errorf("libcontainer was needed:\n%s", log)
	}
}

// mountCopy makes a directory a file system of its own, as a real container's root is. Its entry in mountinfo then has
// neither the path nor the options of the host's /tmp.
func mountCopy(t *testing.T, dir string) {
	original := filepath.Join(t.TempDir(), "root")
	noError(t, os.Rename(dir, original))
	noError(t, os.Mkdir(dir, 0o755))
	noError(t, unix.Mount("root", dir, "tmpfs", 0, ""))
	t.Cleanup(func() { noError(t, unix.Unmount(dir, unix.MNT_DETACH)) })
	noError(t, unix.Mount("", dir, "", unix.MS_PRIVATE, ""))
	noError(t, exec.Command("cp", "-aT", original, dir).Run())
}

// TestMountsDoNotReachTheHost nests one volume in another whose source is a shared mount, as all are under systemd.
func TestMountsDoNotReachTheHost(t *testing.T) {
	bothWays(t, testMountsDoNotReachTheHost)
}

func testMountsDoNotReachTheHost(t *testing.T, k *keepertest.Real) {
	shared := t.TempDir()
	if err := unix.Mount("none", shared, "tmpfs", 0, ""); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = unix.Unmount(shared, unix.MNT_DETACH) }()
	if err := unix.Mount("", shared, "", unix.MS_SHARED, ""); err != nil {
		t.Fatal(err)
	}
	inner := t.TempDir()
	if err := os.WriteFile(filepath.Join(inner, "file"), nil, 0o644); err != nil {
		t.Fatal(err)
	}
	seen := output(t, k, k.Sandbox(t), "c", "ls /outer/inner", func(c *keeper.Container) {
		c.Spec.Mounts = append(c.Spec.Mounts,
			specs.Mount{Destination: "/outer", Type: "bind", Source: shared, Options: []string{"rbind"}},
			specs.Mount{Destination: "/outer/inner", Type: "bind", Source: inner, Options: []string{"rbind"}})
	})
	if onHost, err := os.ReadDir(filepath.Join(shared, "inner")); err != nil || len(onHost) > 0 || strings.TrimSpace(seen) != "file" {
		t.Errorf("the container sees %q, the host %v; %v", seen, onHost, err)
	}
}

// viewOf returns what a container sees, and a process that is started in it later, without the names of the test's own
// directories. Half of the containers share their processes with the pod.
func viewOf(t *testing.T, k *keepertest.Real, change func(*specs.Spec)) string {
	sb := k.Sandbox(t, func(s *keeper.Sandbox) { s.SharePID = len(t.Name())%2 == 0 })
	link := filepath.Join(k.Rootfs, "link")
	if err := os.Symlink("/../../tmp", link); err != nil && !errors.Is(err, os.ErrExist) {
		t.Fatal(err)
	}
	seen := output(t, k, sb, "view", view, func(c *keeper.Container) { change(c.Spec) })
	c := run(t, k, sb, "enter", "sleep 1000", func(c *keeper.Container) { change(c.Spec) })
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	process := *c.Spec.Process
	process.Args = []string{"sh", "-c", view}
	s, err := k.Client.Exec(bounded(t), keeper.Exec{ContainerID: c.ID, Process: &process, Stdout: w, Stderr: w})
	_ = w.Close()
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	entered, err := io.ReadAll(r)
	if err != nil {
		t.Fatal(err)
	}
	return strings.NewReplacer(k.Cgroup, "/CGROUP", k.RunDir, "/RUN").Replace(seen + "entered:\n" + string(entered))
}

var capabilities = []string{"CAP_NET_BIND_SERVICE", "CAP_CHOWN", "CAP_NO_SUCH"}

func difference(ours, theirs string) string {
	a, b := strings.Split(ours, "\n"), strings.Split(theirs, "\n")
	var out strings.Builder
	for i := range max(len(a), len(b)) {
		x, y := "", ""
		if i < len(a) {
			x = a[i]
		}
		if i < len(b) {
			y = b[i]
		}
		if x != y {
			out.WriteString("ours:   " + x + "\ntheirs: " + y + "\n")
		}
	}
	return out.String()
}

// TestLaunchHasTheFilterOfLibcontainer compares the decisions of the seccomp filters for every system call.
func TestLaunchHasTheFilterOfLibcontainer(t *testing.T) {
	launched, reference := filterOf(t, keepertest.Start(t, withLauncher)), filterOf(t, keepertest.Start(t, func(c *keeper.LaunchConfig) { c.Libcontainer = true }))
	decisions := map[int]int{}
	for _, arch := range []uint32{unix.AUDIT_ARCH_X86_64, unix.AUDIT_ARCH_I386, unix.AUDIT_ARCH_AARCH64} {
		for number := range 1000 {
			call := make([]byte, 64) // struct seccomp_data; the virtual machine reads big-endian words
			binary.BigEndian.PutUint32(call, uint32(number))
			binary.BigEndian.PutUint32(call[4:], arch)
			got, err1 := launched.Run(call)
			want, err2 := reference.Run(call)
			if err := errors.Join(err1, err2); err != nil || got != want {
				t.Errorf("system call %d of architecture %#x: %#x, libcontainer's filter returns %#x, %v", number, arch, got, want, err)
			}
			decisions[got]++
		}
	}
	if len(decisions) < 3 { // to allow, to deny, and "no such system call"
		t.Errorf("the filter decides %v", decisions)
	}
}

// filterOf returns the seccomp filter of an ordinary container.
func filterOf(t *testing.T, k *keepertest.Real) *bpf.VM {
	t.Helper()
	c := run(t, k, k.Sandbox(t), "c", "sleep 1000")
	st, err := k.Client.Container(bounded(t), c.ID)
	if err != nil {
		t.Fatal(err)
	}
	runtime.LockOSThread() // ptrace(2) only accepts requests from the thread that has attached
	defer runtime.UnlockOSThread()
	if err := unix.PtraceAttach(st.PID); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = unix.PtraceDetach(st.PID) }()
	if _, err := unix.Wait4(st.PID, nil, unix.WALL, nil); err != nil {
		t.Fatal(err)
	}
	raw := make([]unix.SockFilter, 4096)
	n, _, errno := unix.Syscall6(unix.SYS_PTRACE, unix.PTRACE_SECCOMP_GET_FILTER, uintptr(st.PID), 0, uintptr(unsafe.Pointer(&raw[0])), 0, 0)
	if errno != 0 {
		t.Skipf("the kernel does not show filters: %v", errno)
	}
	program := make([]bpf.Instruction, n)
	for i, f := range raw[:n] {
		program[i] = bpf.RawInstruction{Op: f.Code, Jt: f.Jt, Jf: f.Jf, K: f.K}.Disassemble()
	}
	vm, err := bpf.NewVM(program)
	if err != nil {
		t.Fatal(err)
	}
	return vm
}
