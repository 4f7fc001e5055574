package template

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/cluster/enclave"
	"github.com/proa-project/proa/internal/config"
	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/sys/process"
)

// IsCopy reports whether the cluster was created from a template.
func IsCopy(l layout.Layout) bool { return config.PeekCluster(l).Template != "" }

// Inside calls f in the cluster's dedicated namespaces if the cluster is a copy of a template, and directly otherwise.
func Inside(l layout.Layout, f func() error) error {
	if !IsCopy(l) {
		return f()
	}
	e, err := enclave.Ensure(enclave.Config{Layout: l, Avoid: config.PeekCluster(l).Ranges.All()})
	if err != nil {
		return fmt.Errorf("network namespace of the copy: %w", err)
	}
	return e.Do(f)
}

// Enter re-executes this process in the dedicated namespaces of a cluster that was created with --from, appending the
// given arguments. It does nothing for other clusters, or if the process is already in those namespaces.
func Enter(ctx context.Context, l layout.Layout, more ...string) error {
	if err := resume(ctx, l); err != nil || !IsCopy(l) {
		return err
	}
	if e, err := enclave.Open(l); err == nil && e.Inside() {
		return nil
	}
	if err := l.Make(); err != nil {
		return err
	}
	dir, _ := os.Getwd() // the working directory may have been deleted
	binary := process.Executable()
	return Inside(l, func() error {
		if err := errors.Join(unix.Chdir(cmp.Or(dir, "/")), ctx.Err()); err != nil {
			return err
		}
		return unix.Exec(binary, slices.Concat(os.Args, more), os.Environ())
	})
}

// Serve runs the server and must be called after Enter. For a copied cluster, it also forwards the API port from the
// host's loopback address into the cluster's network namespace, so that the same kubeconfig works in both.
func Serve(ctx context.Context, c config.Config, hooks config.Hooks, run config.RunFunc) error {
	if !IsCopy(c.Layout) {
		return run(ctx, c, hooks)
	}
	e, err := enclave.Open(c.Layout)
	if err := errors.Join(err, checkFlags(c)); err != nil {
		return err
	}
	port := c.APIPort
	if !c.Ephemeral { // only a persistent cluster needs a fixed port; an ephemeral one takes any
		port = config.APIPortOf(c)
	}
	listener, err := e.ListenOnHost(ctx, "127.0.0.1:"+strconv.Itoa(port))
	if err != nil {
		return fmt.Errorf("API server: %w; stop the process that uses the port, or name another port with --api-port", err)
	}
	port = listener.Addr().(*net.TCPAddr).Port
	if hooks.Listener, err = net.Listen("tcp", ":"+strconv.Itoa(port)); err != nil {
		return errors.Join(err, listener.Close())
	}
	var relay sync.WaitGroup
	defer relay.Wait()
	relaying, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer stop()
	relay.Go(func() { e.Forward(relaying, listener, listener.Addr().String()) })
	return run(ctx, c.WithAPIPort(port), hooks)
}
