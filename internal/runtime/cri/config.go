package cri

import (
	"cmp"
	"errors"
	"log/slog"

	"github.com/proa-project/proa/internal/runtime/keeper"
	"github.com/proa-project/proa/internal/runtime/syscallwatch"
	"github.com/proa-project/proa/internal/sys/diskspace"
)

// Config configures a Service.
type Config struct {
	Keeper  keeper.Keeper
	Images  Images
	Network Network
	Machine Machine // nil if the node is the host
	// StateDir holds the sandbox and container records and the files that pods mount under /etc. Pods determine their
	// size, so it should be on disk. It must be emptied whenever RunDir is.
	StateDir string
	// RunDir holds the key that encrypts environments in StateDir, and should be a tmpfs.
	RunDir string
	// ContainersDir holds the containers' mount points and nothing else.
	ContainersDir string
	// LayersDir is the mount point that statistics report for the containers' writable layers. It defaults to
	// ContainersDir.
	LayersDir string
	// CgroupParent is the parent cgroup of pods whose config has none, like "/proa-1a2b3c4d/cri".
	CgroupParent string
	// Handlers maps each RuntimeClass handler name to the command and global options of an OCI runtime. The empty name
	// selects the built-in runtime, which is always available.
	Handlers map[string][]string
	// Installed returns further handlers, which Handlers overrides. It is optional, and is called for each use, so that
	// installing a runtime needs no restart.
	Installed func() map[string][]string
	// Libcontainer makes the built-in runtime start all containers with runc's libcontainer instead of proa's own, faster
	// launcher (package oci/launch).
	Libcontainer bool
	// DeviceOwnership is containerd's device_ownership_from_security_context; see spec.Input.
	DeviceOwnership bool
	// Syscalls records what the default seccomp profile denies. It may be nil.
	Syscalls *syscallwatch.Watcher
	// Reserve returns the disk space that a checkpoint leaves free. It may be nil.
	Reserve func() diskspace.Reserve
	// Version is proa's version, which is reported as the runtime version.
	Version string
	// StreamAddr is the address that serves exec, attach and port-forward. It should be on loopback. Default 127.0.0.1:0.
	StreamAddr string
	Log        *slog.Logger // nil = discard
}

func (c *Config) complete() error {
	switch {
	case c.Keeper == nil, c.Images == nil, c.Network == nil:
		return errors.New("cri: config needs keeper, images and network")
	case c.StateDir == "", c.RunDir == "", c.ContainersDir == "":
		return errors.New("cri: config needs the state, run and containers directories")
	case c.CgroupParent == "":
		return errors.New("cri: config needs a cgroup parent")
	}
	if c.Reserve == nil {
		c.Reserve = func() diskspace.Reserve { return diskspace.Reserve{} }
	}
	c.LayersDir = cmp.Or(c.LayersDir, c.ContainersDir)
	c.Version = cmp.Or(c.Version, "0.0.0")
	c.StreamAddr = cmp.Or(c.StreamAddr, "127.0.0.1:0")
	c.Log = cmp.Or(c.Log, slog.New(slog.DiscardHandler))
	return nil
}
