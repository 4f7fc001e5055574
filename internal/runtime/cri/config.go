package cri

import (
	"errors"
	"log/slog"
)

// Config configures a Service.
type Config struct {
	Keeper  Keeper
	Images  Images
	Network Network
	// StateDir is R/cri: the records of sandboxes and containers, and the files that pods have mounted below /etc. It
	// may be lost at a reboot, which also kills the processes.
	StateDir string
	// ContainersDir is R/containers, which holds only mount points.
	ContainersDir string
	// LayersDir is on the file system with the containers' writable layers, for the statistics. Default ContainersDir.
	LayersDir string
	// CgroupParent is the parent cgroup of pods whose config has none, like "/proa-1a2b3c4d/cri".
	CgroupParent string
	// Handlers are the handlers that RuntimeClasses may name: the command of an OCI runtime, with its global options, by
	// the handler's name. The empty name is the built-in runtime, which is always there.
	Handlers map[string][]string
	// Libcontainer makes the built-in runtime start all containers with libcontainer, not with its faster launcher.
	Libcontainer bool
	// Version of proa, which is reported as the runtime's.
	Version string
	// StreamAddr is the address that serves exec, attach and port-forward. It should be on loopback. Default 127.0.0.1:0.
	StreamAddr string
	Log        *slog.Logger // nil = discard
}

func (c *Config) complete() error {
	switch {
	case c.Keeper == nil, c.Images == nil, c.Network == nil:
		return errors.New("cri: config needs keeper, images and network")
	case c.StateDir == "", c.ContainersDir == "":
		return errors.New("cri: config needs the state and containers directories")
	case c.CgroupParent == "":
		return errors.New("cri: config needs a cgroup parent")
	}
	if c.LayersDir == "" {
		c.LayersDir = c.ContainersDir
	}
	if c.Version == "" {
		c.Version = "0.0.0"
	}
	if c.StreamAddr == "" {
		c.StreamAddr = "127.0.0.1:0"
	}
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	return nil
}
