package keeper

import (
	"context"
	"io"
	"os"
	"syscall"
	"time"

	"github.com/opencontainers/runtime-spec/specs-go"
)

// Keeper starts, watches and stops the sandboxes and containers of a node. *Client implements it over the keeper's socket,
// and package fake implements it in memory.
//
// All methods are safe for concurrent use. Stopping or removing something that does not exist is not an error. A call
// whose context ended may or may not have taken effect; check the status to find out.
type Keeper interface {
	// StartSandbox creates the namespaces and the pause process. The error is ErrExists if the ID is in use.
	StartSandbox(ctx context.Context, s Sandbox) (SandboxStatus, error)
	// StopSandbox kills all containers in the sandbox and the pause process. The namespaces stay until the sandbox is
	// released, so that the network can be detached first.
	StopSandbox(ctx context.Context, id string) error
	// ReleaseSandbox stops the sandbox and frees its namespaces, shared memory and cgroup. Only the statuses remain.
	ReleaseSandbox(ctx context.Context, id string) error
	// RemoveSandbox stops the sandbox and removes it with its containers.
	RemoveSandbox(ctx context.Context, id string) error
	Sandbox(ctx context.Context, id string) (SandboxStatus, error)
	Sandboxes(ctx context.Context) ([]SandboxStatus, error)

	// Create records the container and starts preparing its process. Preparation errors are returned by Start.
	Create(ctx context.Context, c Container) (ContainerStatus, error)
	// Start runs the container's command. After a *StartError the container is Exited with StartExitCode.
	Start(ctx context.Context, id string) (ContainerStatus, error)
	// Run creates and starts a container in one call.
	Run(ctx context.Context, c Container) (ContainerStatus, error)
	// Signal sends a signal to the container's init process, or to all of its processes. The error is ErrNotRunning if
	// the container does not run.
	Signal(ctx context.Context, id string, sig syscall.Signal, all bool) error
	// Wait blocks until the container exits and returns its status.
	Wait(ctx context.Context, id string) (ContainerStatus, error)
	// Remove kills the container if it is running, and removes it. The caller owns the log file and root file system, so
	// they are kept.
	Remove(ctx context.Context, id string) error
	Container(ctx context.Context, id string) (ContainerStatus, error)
	Containers(ctx context.Context) ([]ContainerStatus, error)

	// Events returns a channel that receives all changes from now on. It is closed when ctx is done, when the keeper
	// exits, or when the reader is too slow; the caller must then resubscribe and relist.
	Events(ctx context.Context) (<-chan Event, error)

	// Exec starts another process in a running container. The process is killed when the session is closed or, unless
	// it is persistent, when the calling process exits.
	Exec(ctx context.Context, e Exec) (ExecSession, error)
	// Attach connects to the streams of the container's init process. If withStdin is false, disconnecting never closes
	// the container's stdin, even if StdinOnce is set.
	Attach(ctx context.Context, id string, withStdin bool) (AttachSession, error)
	// Resize sets the terminal size of a container with TTY.
	Resize(ctx context.Context, id string, size WindowSize) error
	// ReopenLog opens LogPath again, after the caller has moved the old file away.
	ReopenLog(ctx context.Context, id string) error

	// UpdateResources changes the limits of a running container. Limits that r does not set stay as they are.
	UpdateResources(ctx context.Context, id string, r *specs.LinuxResources) error
	// Checkpoint saves the processes of a running container with CRIU, and lets them continue. dir must be empty, and gets
	// the images in its subdirectory checkpoint. The error is ErrInvalid for a container of an external runtime.
	Checkpoint(ctx context.Context, id, dir string) error
	// Stats reads the statistics of containers and sandboxes. An ID that begins with "/" is a cgroup path, such as a pod's
	// cgroup. Without IDs it reads all running containers. IDs that do not exist are left out.
	Stats(ctx context.Context, ids ...string) ([]Stats, error)

	// PrepareSeccomp precompiles a seccomp profile, so that the first container with it starts sooner.
	PrepareSeccomp(ctx context.Context, profile *specs.LinuxSeccomp) error

	// Version returns the version of the running keeper.
	Version(ctx context.Context) (Version, error)
	// Upgrade makes the running keeper exec the binary at path. The keeper's PID, child processes and open sessions are
	// preserved.
	Upgrade(ctx context.Context, path string) error
	// Shutdown stops the keeper. If sandboxes or containers exist, it returns ErrBusy, or kills and removes them if force
	// is true.
	Shutdown(ctx context.Context, force bool) error

	Close() error
}

// WindowSize is the size of a terminal in characters.
type WindowSize struct{ Width, Height uint16 }

// ExitStatus is the exit status of a process that was started by Exec.
type ExitStatus struct {
	Code   int // 0–255, 128+signal after a signal
	Signal int // signal that killed the process; 0 = none
	// OOMKilled is set if the OOM killer has killed a process of the container while the exec process ran.
	OOMKilled bool
}

// ExecSession is a process that was started in a container by Exec.
type ExecSession interface {
	PID() int
	// Terminal returns the master end of the process's terminal, nil without TTY. The caller closes it. Reading fails with
	// EIO when the process has exited.
	Terminal() *os.File
	// HangUp closes the terminal, which sends SIGHUP to the process.
	HangUp()
	Resize(size WindowSize) error // fails without a TTY
	Signal(sig syscall.Signal) error
	// Wait returns when the process has exited. It may be called once.
	Wait(ctx context.Context) (ExitStatus, error)
	// Close ends the session and kills the process group if it still runs.
	Close() error
}

// AttachSession is a connection to the streams of a container's init process.
type AttachSession interface {
	// Stdin returns a writer for the container's stdin, or nil if the session has no stdin. Closing the writer closes
	// the container's stdin only if StdinOnce is set.
	Stdin() io.WriteCloser
	// Stdout and Stderr reach EOF when the container exits. The container waits for a reader that is slow or pauses.
	Stdout() io.Reader
	Stderr() io.Reader // nil with TTY, where all output is on Stdout
	Resize(size WindowSize) error
	Close() error
}

// Stats holds the statistics of one cgroup. Counters are cumulative. A limit of zero means none.
type Stats struct {
	ID     string // the ID or cgroup path from the request
	At     time.Time
	CPU    CPUStats
	Memory MemoryStats
	PIDs   uint64
	// PIDLimit is the limit of this cgroup, not of its parents.
	PIDLimit uint64
	// IOPressure is nil on cgroup v1.
	IOPressure *Pressure
}

// CPUStats holds CPU usage and throttling counters. Times are in nanoseconds.
type CPUStats struct {
	Usage, User, System       uint64
	Periods, ThrottledPeriods uint64
	Throttled                 uint64
	Pressure                  *Pressure // cgroup v2 only
}

// MemoryStats holds memory usage. Sizes are in bytes.
type MemoryStats struct {
	Usage                       uint64
	WorkingSet                  uint64 // usage without the inactive part of the page cache
	RSS                         uint64 // anonymous memory
	Cache                       uint64
	Swap                        uint64
	Limit                       uint64
	PageFaults, MajorPageFaults uint64
	OOMKills                    uint64
	Pressure                    *Pressure // cgroup v2 only
}

// Pressure is the pressure stall information of a resource: how long tasks had to wait for it (PSI).
type Pressure struct{ Some, Full PressureLine }

// PressureLine holds the average stall time as a percentage and the total stall time in microseconds.
type PressureLine struct {
	Avg10, Avg60, Avg300 float64
	Total                uint64
}

// Version describes a running keeper.
type Version struct {
	Version  string
	Protocol int
	PID      int
	Started  time.Time // time of the keeper's start or last upgrade
}
