// Command proa-keeper is the parent process of every container on a node. It is started by proa and implemented in
// package internal/runtime/keeper/server.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"

	"github.com/opencontainers/runtime-spec/specs-go"

	"github.com/proa-project/proa/internal/runtime/keeper"
	"github.com/proa-project/proa/internal/runtime/keeper/cgroup"
	"github.com/proa-project/proa/internal/runtime/keeper/server"
	"github.com/proa-project/proa/internal/runtime/oci"
	"github.com/proa-project/proa/internal/runtime/ocicli"
	"github.com/proa-project/proa/internal/sys/logfile"
	"github.com/proa-project/proa/internal/sys/process"
)

// version is set by the linker.
var version = "dev"

// init runs on the main thread. If this binary was re-executed as a container's init process, oci.Init does not return.
// Otherwise init reserves the main thread for the main goroutine, so that no other goroutine enters a namespace on it:
// a thread that enters a namespace must exit afterwards, and the main thread cannot.
func init() {
	oci.Init()
	runtime.LockOSThread()
}

func main() {
	if len(os.Args) > 4 && os.Args[1] == ocicli.StandInFlag {
		os.Exit(ocicli.RunStandIn(os.Args[2:]))
	}
	if err := run(); err != nil {
		fmt.Fprintln(logOutput(), "proa-keeper:", err)
		os.Exit(1)
	}
}

func run() error {
	cfg := server.Config{Version: version}
	handover := flag.Int(server.HandoverFlag[1:], -1, "file descriptor with the previous keeper's handover state (set by an upgrade)")
	check := flag.Bool(server.CheckFlag[1:], false, "print the protocol version, and exit")
	ready := flag.Int("ready-fd", -1, "file descriptor to write a byte to once the socket is ready")
	launch := flag.Int("launch-fd", -1, "file descriptor to close once the socket is ready")
	flag.StringVar(&cfg.Run, "run", "", "run directory for the socket and state")
	flag.StringVar(&cfg.Pause, "pause", "", "path to the pause binary")
	flag.StringVar(&cfg.Cgroup, "cgroup", "", "the keeper's cgroup, relative to each controller's root")
	flag.IntVar(&cfg.Pool, "pool", 2, "number of spare sandboxes that are kept ready")
	flag.BoolVar(&cfg.UnderReaper, underReaperFlag[1:], false, "the parent process is a reaper (set by the keeper itself)")
	isReset := flag.Bool(resetFlag[1:], false, "inherited process attributes have been reset (set by the keeper itself)")
	noReaper := flag.Bool("no-reaper", false, "start without a reaper (for tests)")
	flag.BoolVar(&cfg.ExitLogOnly, "exit-log-only", false, "learn exit codes as on kernels before 6.15 (for tests)")
	flag.Parse()
	if *check {
		fmt.Println(server.CheckResponse())
		return nil
	}
	if *handover >= 0 {
		cfg.Pause = pauseOfUpgrade(cfg.Pause)
	}
	if cfg.Run == "" || cfg.Pause == "" || flag.NArg() > 0 {
		return errors.New("usage: proa-keeper -run DIR -pause BINARY [-pool N]")
	}
	// Make this process the OOM killer's last choice. Containers and sandboxes get their own scores.
	// Without the privilege to set it, the default score remains.
	_ = os.WriteFile("/proc/self/oom_score_adj", []byte("-999"), 0o644)
	if !*isReset {
		return restart(cfg, !cfg.UnderReaper && !*noReaper)
	}
	if err := process.CloseOnExec(); err != nil {
		return err
	}
	cfg.Log = slog.New(slog.NewTextHandler(logOutput(), nil))
	cfg.Args = []string{os.Args[0], "-run", cfg.Run, "-pause", cfg.Pause, "-pool", fmt.Sprint(cfg.Pool), "-cgroup", cfg.Cgroup,
		underReaperFlag + "=" + strconv.FormatBool(cfg.UnderReaper), "-exit-log-only=" + strconv.FormatBool(cfg.ExitLogOnly)}
	cfg.Env = os.Environ()
	if *handover >= 0 {
		h, err := server.ReadHandover(*handover)
		if err != nil {
			return err
		}
		cfg.Handover = h
	}
	if err := cgroup.AvoidDelays(); err != nil {
		// This is only an optimization, so a failure such as "permission denied" is not fatal.
		cfg.Log.Info("Pod startup is about 10 ms slower than it could be", "err", err)
	}
	if err := setRuntimes(&cfg); err != nil {
		return err
	}
	ctx, cancel := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer cancel()
	// Catch these signals instead of ignoring them, because containers would inherit SIG_IGN.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGHUP, syscall.SIGPIPE)
	s, err := server.New(cfg)
	if err != nil {
		return err
	}
	if *launch >= 0 {
		_ = syscall.Close(*launch)
	}
	if *ready >= 0 {
		_, _ = syscall.Write(*ready, []byte{1})
		_ = syscall.Close(*ready)
	}
	return s.Run(ctx)
}

// setRuntimes creates the OCI runtimes. Their state grows with a container's spec, so it is in layout.Transient. The
// path is a link instead of a flag, because an upgrade keeps the flags of the previous version.
func setRuntimes(cfg *server.Config) error {
	state := cfg.Run + "/transient"
	backend, err := oci.New(state+"/oci", cfg.Pause, cfg.Log)
	if err != nil {
		return err
	}

	cfg.Runtime, cfg.Libcontainer = adapter{backend}, libcontainerAdapter{adapter{backend}}
	external := func(command []string) ocicli.Runtime {
		return ocicli.Runtime{Command: command, Root: state + "/bundles", Clamp: backend.ClampProcess}
	}
	cfg.OtherRuntime = func(command []string) server.Runtime {
		if keeper.IsGVisor(command) {
			return gVisorAdapter{ocicli.GVisor{Runtime: external(command), Pause: cfg.Pause}}
		}
		return cliAdapter{external(command)}
	}
	cfg.RemoveGuest = ocicli.GVisor{Runtime: external(nil)}.RemoveKernel
	return nil
}

// logOutput returns standard error, with rotation if that is a cluster's keeper.log. The path is not a flag, because
// an upgrade keeps the flags of the previous version.
func logOutput() io.Writer {
	path, _ := os.Readlink("/proc/self/fd/2")
	if path = strings.TrimSuffix(path, " (deleted)"); filepath.Base(path) == "keeper.log" {
		if log, err := logfile.Open(path, true); err == nil {
			return log
		}
	}
	return os.Stderr
}

// pauseOfUpgrade returns the pause binary next to this executable, if it exists. After an upgrade, the -pause flag
// still points to the previous version's binary.
func pauseOfUpgrade(old string) string {
	self, err := os.Executable()
	if err != nil {
		return old
	}
	own := filepath.Join(filepath.Dir(self), "pause")
	if _, err := os.Stat(own); err != nil {
		return old
	}
	return own
}

// adapter adapts the libcontainer backend to the server's types.
type adapter struct{ *oci.Runtime }

var (
	_ server.Runtime      = adapter{}
	_ server.Checkpointer = adapter{}
)

// cliAdapter adapts the backend for external OCI runtimes to the server's types.
type cliAdapter struct{ ocicli.Runtime }

var _ server.Runtime = cliAdapter{}

func (a cliAdapter) Prepare(ctx context.Context, id string, spec *specs.Spec, io server.Stdio) (int, *os.File, error) {
	return a.Runtime.Prepare(ctx, id, spec, ocicli.Stdio(io))
}

func (a cliAdapter) Exec(ctx context.Context, id string, p *specs.Process, io server.Stdio) (int, *os.File, error) {
	return a.Runtime.Exec(ctx, id, p, ocicli.Stdio(io))
}

// gVisorAdapter adapts the backend for gVisor to the server's types.
type gVisorAdapter struct{ ocicli.GVisor }

var _ server.GuestRuntime = gVisorAdapter{}

func (a gVisorAdapter) Prepare(ctx context.Context, id string, spec *specs.Spec, io server.Stdio) (int, *os.File, error) {
	return a.GVisor.Prepare(ctx, id, spec, ocicli.Stdio(io))
}

func (a gVisorAdapter) Exec(ctx context.Context, id string, p *specs.Process, io server.Stdio) (int, *os.File, error) {
	return a.GVisor.Exec(ctx, id, p, ocicli.Stdio(io))
}

func (a adapter) Prepare(ctx context.Context, id string, spec *specs.Spec, io server.Stdio) (int, *os.File, error) {
	return a.Runtime.Prepare(ctx, id, spec, oci.Stdio(io))
}

func (a adapter) Exec(ctx context.Context, id string, p *specs.Process, io server.Stdio) (int, *os.File, error) {
	return a.Runtime.Exec(ctx, id, p, oci.Stdio(io))
}

// libcontainerAdapter is an adapter that always starts containers with libcontainer, bypassing proa's own, faster
// launcher.
type libcontainerAdapter struct{ adapter }

func (a libcontainerAdapter) Prepare(ctx context.Context, id string, spec *specs.Spec, io server.Stdio) (int, *os.File, error) {
	return a.PrepareWithLibcontainer(ctx, id, spec, oci.Stdio(io))
}
