package keepertest

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/containerd/containerd/v2/contrib/seccomp"
	"github.com/moby/sys/mountinfo"
	"github.com/opencontainers/runtime-spec/specs-go"
	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/runtime/keeper"
	"github.com/proa-project/proa/internal/runtime/keeper/cgroup"
	"github.com/proa-project/proa/internal/sys/checkout"
	"github.com/proa-project/proa/internal/sys/hosttest"
)

// Programs are the keeper and pause binaries built from this tree.
type Programs struct{ Keeper, Pause string }

// binariesEnv is the environment variable that points to a directory with prebuilt proa-keeper and pause binaries, such
// as race detector builds. If it is unset, the tests build the binaries.
const binariesEnv = "PROA_KEEPER_PROGRAMS"

// LibcontainerEnv is the environment variable that makes tests start containers with libcontainer by default.
const LibcontainerEnv = "PROA_TEST_LIBCONTAINER"

// Libcontainer reports whether LibcontainerEnv is set.
func Libcontainer() bool { return os.Getenv(LibcontainerEnv) != "" }

var build = sync.OnceValues(func() (Programs, error) {
	if dir := os.Getenv(binariesEnv); dir != "" {
		return Programs{filepath.Join(dir, "proa-keeper"), filepath.Join(dir, "pause")}, nil
	}
	root, err := checkout.Root()
	if err != nil {
		return Programs{}, err
	}
	script := filepath.Join(root, "internal/runtime/pause/keeper.sh")
	dir, err := os.MkdirTemp("", "proa-keeper-test-")
	if err != nil {
		return Programs{}, err
	}
	buildDir.Store(&dir)
	if out, err := exec.Command(script, dir, "test").CombinedOutput(); err != nil {
		return Programs{}, errors.New(err.Error() + "\n" + string(out))
	}
	return Programs{filepath.Join(dir, "proa-keeper"), filepath.Join(dir, "pause")}, nil
})

// Main runs the tests, removes the binaries built by Build and exits. Call it from TestMain.
func Main(m *testing.M) { os.Exit(Suite{m}.Run()) }

// Suite is an alternative to Main for a TestMain that wraps the test run, for example with goleak.
type Suite struct{ *testing.M }

// Run runs the tests, removes the binaries built by Build and returns the exit code.
func (s Suite) Run() int {
	code := s.M.Run()
	if dir := buildDir.Load(); dir != nil {
		_ = os.RemoveAll(*dir)
	}
	return code
}

// buildDir is Build's temporary directory, or nil if nothing has been built.
var buildDir atomic.Pointer[string]

// Build compiles the keeper and pause binaries once per test process, and prepares the cgroups for them. The package's
// TestMain must use Main or Suite to remove the binaries.
func Build(t testing.TB) Programs {
	t.Helper()
	hosttest.NeedRoot(t)
	check(t, cgroup.PrepareRoot())
	return must[Programs](t)(build())
}

// Real is a test fixture with a real keeper process and a busybox root file system.
type Real struct {
	Target
	Client   *keeper.Client
	Programs Programs
	RunDir   string
	Rootfs   string
	config   []func(*keeper.LaunchConfig)
	log      *os.File
}

// Start starts a keeper that is shut down, with all its containers, when the test ends. Its log is printed if the test
// fails.
func Start(t testing.TB, config ...func(*keeper.LaunchConfig)) *Real {
	t.Helper()
	r := &Real{Programs: Build(t), Rootfs: Rootfs(t), config: config}
	// Avoid t.TempDir, whose paths can be too long for a Unix socket.
	r.RunDir = must[string](t)(os.MkdirTemp("/run", "proa-test-"))
	r.log = must[*os.File](t)(os.Create(filepath.Join(t.TempDir(), "keeper.log")))
	r.Cgroup = "/" + filepath.Base(r.RunDir)
	r.Spec = r.spec
	t.Cleanup(func() { r.stop(t) })
	r.Launch(t)
	return r
}

// Launch starts the keeper, or connects to it.
func (r *Real) Launch(t testing.TB) {
	t.Helper()
	config := keeper.LaunchConfig{Program: r.Programs.Keeper, Pause: r.Programs.Pause, Run: r.RunDir, Log: r.log, Libcontainer: Libcontainer()}
	for _, change := range r.config {
		change(&config)
	}
	c := must[*keeper.Client](t)(keeper.Launch(deadline(t), config))
	r.Client, r.Keeper = c, c
}

// PID returns the keeper's process ID.
func (r *Real) PID(t testing.TB) int {
	t.Helper()
	return must[keeper.Version](t)(r.Client.Version(deadline(t))).PID
}

// Log returns what the keeper has logged.
func (r *Real) Log(t testing.TB) string {
	t.Helper()
	return string(must[[]byte](t)(os.ReadFile(r.log.Name())))
}

func (r *Real) stop(t testing.TB) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	AwaitExit(t, r.RunDir, func() {
		if err := r.Client.Shutdown(ctx, true); err != nil {
			t.Errorf("shut the keeper down: %v", err)
		}
		_ = r.Client.Close()
	})
	if t.Failed() {
		if text, err := os.ReadFile(r.log.Name()); err == nil {
			t.Logf("the keeper said:\n%s", text)
		}
	}
	_ = r.log.Close()
	r.removeCgroup(t)
	if mounts := r.Mounts(t); len(mounts) > 0 {
		t.Errorf("mounts left behind: %q", mounts)
		for _, m := range mounts {
			_ = unix.Unmount(m, unix.MNT_DETACH)
		}
	}
	if err := os.RemoveAll(r.RunDir); err != nil {
		t.Error(err)
	}
}

// AwaitExit calls stop, and waits until the processes of the keeper in runDir have been reaped.
func AwaitExit(t testing.TB, runDir string, stop func()) {
	t.Helper()
	running := processesWith(t, runDir)
	stop()
	// Also wait for proa-keeper's parent process to exit. If proa-keeper was killed, the parent has inherited the
	// containers and runs until they have all exited.
	Eventually(t, "no process of the keeper left", func() bool { return len(processesWith(t, runDir)) == 0 })
	// An exiting process loses its command line before it releases its mounts, which can take seconds.
	for _, dir := range running {
		Eventually(t, "the keeper is reaped", func() bool { return unix.Access(dir, unix.F_OK) != nil })
	}
}

// processesWith returns the /proc directories of the processes that have the text in their command line.
func processesWith(t testing.TB, text string) (dirs []string) {
	t.Helper()
	for _, path := range must[[]string](t)(filepath.Glob("/proc/[0-9]*/cmdline")) {
		if command, err := os.ReadFile(path); err == nil && strings.Contains(string(command), text) {
			dirs = append(dirs, filepath.Dir(path))
		}
	}
	return dirs
}

// removeCgroup removes the test's cgroup. It fails the test if the keeper leaked a child cgroup.
func (r *Real) removeCgroup(t testing.TB) {
	for _, dir := range r.CgroupDirs(t) {
		if err := unix.Rmdir(dir); err != nil {
			t.Errorf("cgroup left behind: %s: %v", dir, err)
		}
	}
}

// CgroupDirs returns the directories of the test's cgroup, in every hierarchy.
func (r *Real) CgroupDirs(t testing.TB) []string {
	t.Helper()
	dirs := must[[]string](t)(filepath.Glob("/sys/fs/cgroup/*" + r.Cgroup))
	if _, err := os.Stat("/sys/fs/cgroup" + r.Cgroup); err == nil {
		dirs = append(dirs, "/sys/fs/cgroup"+r.Cgroup)
	}
	var own []string
	for _, d := range dirs { // cpu and cpuacct may be symlinks to the same hierarchy
		if st, err := os.Lstat(filepath.Dir(d)); err == nil && st.IsDir() {
			own = append(own, d)
		}
	}
	return own
}

// Mounts returns the mounts below the keeper's run directory.
func (r *Real) Mounts(t testing.TB) []string {
	t.Helper()
	var all []string
	for _, m := range must[[]*mountinfo.Info](t)(mountinfo.GetMounts(mountinfo.PrefixFilter(r.RunDir))) {
		all = append(all, m.Mountpoint)
	}
	return all
}

// Rootfs creates a root file system with busybox in it.
func Rootfs(t testing.TB) string {
	t.Helper()
	busybox := must[string](t)(exec.LookPath("busybox"))
	root := t.TempDir()
	check(t, os.Chmod(root, 0o755))
	check(t, os.Chmod(filepath.Dir(root), 0o755))
	for _, dir := range []string{"bin", "proc", "sys", "dev", "tmp", "etc"} {
		check(t, os.Mkdir(filepath.Join(root, dir), 0o755))
	}
	check(t, os.Chmod(filepath.Join(root, "tmp"), 0o1777))
	check(t, os.WriteFile(filepath.Join(root, "bin/busybox"), must[[]byte](t)(os.ReadFile(busybox)), 0o755))
	for _, name := range []string{"sh", "sleep", "true", "false", "cat", "echo", "kill", "ps", "yes", "head", "dd", "tr",
		"hostname", "id", "ls", "wc", "stty", "tty", "ip", "mount", "sysctl", "setsid", "seq", "readlink", "nc", "grep", "stat", "df"} {
		check(t, os.Symlink("busybox", filepath.Join(root, "bin", name)))
	}
	return root
}

// capabilities is the default capability set of a container.
var capabilities = []string{"CAP_CHOWN", "CAP_DAC_OVERRIDE", "CAP_FSETID", "CAP_FOWNER", "CAP_MKNOD", "CAP_NET_RAW", "CAP_SETGID",
	"CAP_SETUID", "CAP_SETFCAP", "CAP_SETPCAP", "CAP_NET_BIND_SERVICE", "CAP_SYS_CHROOT", "CAP_KILL", "CAP_AUDIT_WRITE"}

// spec returns the OCI spec of a typical container, with the standard mounts, the default seccomp profile and a memory
// limit.
func (r *Real) spec(_ testing.TB, sb keeper.SandboxStatus, id string, args ...string) *specs.Spec {
	limit, score := int64(64<<20), 1000
	s := &specs.Spec{
		Version: specs.Version,
		Root:    &specs.Root{Path: r.Rootfs},
		Process: &specs.Process{
			Args: args, Cwd: "/", Env: []string{"PATH=/bin", "HOME=/"}, OOMScoreAdj: &score,
			Capabilities: &specs.LinuxCapabilities{Bounding: capabilities, Effective: capabilities, Permitted: capabilities},
		},
		Mounts: []specs.Mount{
			{Destination: "/proc", Type: "proc", Source: "proc", Options: []string{"nosuid", "noexec", "nodev"}},
			{Destination: "/dev", Type: "tmpfs", Source: "tmpfs", Options: []string{"nosuid", "strictatime", "mode=755", "size=65536k"}},
			{Destination: "/dev/pts", Type: "devpts", Source: "devpts", Options: []string{"nosuid", "noexec", "newinstance", "ptmxmode=0666", "mode=0620", "gid=5"}},
			{Destination: "/dev/mqueue", Type: "mqueue", Source: "mqueue", Options: []string{"nosuid", "noexec", "nodev"}},
			{Destination: "/sys", Type: "sysfs", Source: "sysfs", Options: []string{"nosuid", "noexec", "nodev", "ro"}},
			{Destination: "/sys/fs/cgroup", Type: "cgroup", Source: "cgroup", Options: []string{"nosuid", "noexec", "nodev", "relatime", "ro"}},
		},
		Linux: &specs.Linux{
			CgroupsPath: r.Cgroup + "/" + id,
			Resources:   &specs.LinuxResources{Memory: &specs.LinuxMemory{Limit: &limit}},
			Namespaces:  []specs.LinuxNamespace{{Type: specs.MountNamespace}},
			MaskedPaths: []string{"/proc/kcore", "/proc/keys", "/proc/timer_list", "/sys/firmware"},
			ReadonlyPaths: []string{
				"/proc/bus", "/proc/fs", "/proc/irq", "/proc/sys", "/proc/sysrq-trigger"},
		},
	}
	s.Linux.Seccomp = seccomp.DefaultProfile(s)
	for _, ns := range []struct {
		kind specs.LinuxNamespaceType
		path string
	}{{specs.NetworkNamespace, sb.NetNS}, {specs.IPCNamespace, sb.IPCNS}, {specs.UTSNamespace, sb.UTSNS}, {specs.UserNamespace, sb.UserNS}} {
		if ns.path != "" {
			s.Linux.Namespaces = append(s.Linux.Namespaces, specs.LinuxNamespace{Type: ns.kind, Path: ns.path})
		}
	}
	s.Linux.Namespaces = append(s.Linux.Namespaces, specs.LinuxNamespace{Type: specs.PIDNamespace, Path: sb.PIDNS})
	if sb.Shm != "" {
		s.Mounts = append(s.Mounts, specs.Mount{Destination: "/dev/shm", Type: "bind", Source: sb.Shm, Options: []string{"rbind", "rprivate"}})
	}
	return s
}

// Gone waits until a process has exited and been reaped.
func Gone(t testing.TB, pid int) {
	t.Helper()
	Eventually(t, "end of a process", func() bool { return unix.Kill(pid, 0) == unix.ESRCH })
}
