// Package driver runs clusters in containers of Docker or podman (ADR 18). It is all of proa on
// macOS and Windows, and `--driver docker` on Linux, with the same code.
//
//	proa COMMAND ──── docker exec ──▶ gateway ─▶ proa COMMAND ─▶ server, nodes, pods
//	forwarder    ──── docker exec ──▶ gateway ─▶ the container's localhost
//	    ▲ localhost: API server, registry, LoadBalancer ports
//
// The client owns the container, the forwarder, the user's kubeconfig, and a record of each cluster. It translates the
// paths in a command line, and leaves everything else to the proa inside.
package driver

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/proa-project/proa/internal/cluster/inventory"
	"github.com/proa-project/proa/internal/sys/printable"
)

// Environment variables.
const (
	// Env is the default of --driver.
	Env = "PROA_DRIVER"
	// ImageEnv replaces the container image, as with a mirror.
	ImageEnv = "PROA_IMAGE"
)

const (
	// Repository has the container image of each version.
	Repository = "ghcr.io/proa-project/proa"
	// Host is the value of --driver for a cluster without a container.
	Host = "host"
)

// Client runs commands for clusters in containers.
type Client struct {
	// HostClusters returns the clusters that run without a container. It is nil on a system that cannot have any.
	HostClusters func() []inventory.Cluster
	// Kubectl runs the built-in kubectl, and returns its exit code.
	Kubectl func(args []string) int
	// NeedsNoCluster reports whether kubectl can run without a cluster of ours.
	NeedsNoCluster func(args []string) bool
	In             io.Reader
	Out, Err       io.Writer
}

// errHost means that a command is not for a cluster in a container.
var errHost = errors.New("the command is for the host")

// exitCode is the failure of a command that has printed its error.
type exitCode int

func (e exitCode) Error() string { return fmt.Sprint("exit code ", int(e)) }

// Main runs a command line, without the binary's name, and returns its exit code. If the command is for a cluster on
// the host, Main does nothing and returns false.
func (c Client) Main(ctx context.Context, args []string) (code int, handled bool) {
	err := c.run(ctx, args)
	if exit, ok := errors.AsType[exitCode](err); ok || err == nil || errors.Is(err, errHost) {
		return int(exit), !errors.Is(err, errHost)
	}
	if ctx.Err() != nil {
		err = errors.New("interrupted")
	}
	fmt.Fprintln(c.Err, "error:", printable.Block(err.Error())) // errors may contain untrusted text
	return 1, true
}

func (c Client) run(ctx context.Context, args []string) error {
	line := parseLine(args)
	if c.HostClusters != nil && (line.help || line.global) {
		return errHost
	}
	if line.help || line.global {
		return c.runGlobal(ctx, line)
	}
	cluster, err := c.selectCluster(&line)
	if err != nil {
		return err
	}
	return line.run(cluster, ctx, line)
}

func (c Client) warn(format string, args ...any) {
	fmt.Fprintln(c.Err, "Warning:", printable.Block(fmt.Sprintf(format, args...)))
}
