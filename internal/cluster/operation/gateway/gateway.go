// Package gateway is the container's side of the Docker driver. It makes the container look like a host to the
// commands, which run there unchanged. The client starts it in three ways:
//
//	proa-gateway init      the container's init process
//	proa-gateway session   serves one client on its standard streams: commands, files and ports
//	proa-gateway relay     in the daemon's network, listens at the ports that only that network can provide
package gateway

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/proa-project/proa/internal/cluster/handle/link"
	"github.com/proa-project/proa/internal/cluster/isolation/container"
	"github.com/proa-project/proa/internal/cluster/server/safemode"
	"github.com/proa-project/proa/internal/cluster/state/host"
	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/network/nft"
	"github.com/proa-project/proa/internal/sys/atomicfile"
	"github.com/proa-project/proa/internal/sys/beneath"
	"github.com/proa-project/proa/internal/sys/fspath"
	sysrelay "github.com/proa-project/proa/internal/sys/relay"
	"github.com/proa-project/proa/internal/sys/unixsocket"
)

const (
	proa = "/usr/bin/proa"
	// preparedFile exists once init has set up the container. It holds the value of nft.SubstitutesEnv.
	preparedFile = link.RunDir + "/prepared"
	// patience bounds the wait for another process of the driver.
	patience = 2 * time.Minute
)

// cluster is the container's cluster.
type cluster struct {
	name      string
	layout    layout.Layout
	ephemeral bool

	daemonProxy []string // see takeProxy
}

// InContainer reports whether this process runs in a container of the driver.
func InContainer() bool { return os.Getenv(link.NameEnv) != "" && os.Getenv(container.Env) != "" }

// Run runs the gateway with its command-line arguments.
func Run(ctx context.Context, args []string) (err error) {
	c := cluster{name: os.Getenv(link.NameEnv), ephemeral: os.Getenv(link.EphemeralEnv) != "", daemonProxy: takeProxy()}
	mode := map[string]func(cluster, context.Context) error{"init": cluster.init, "session": cluster.session, "relay": cluster.relay}[strings.Join(args, " ")]
	if mode == nil || !InContainer() {
		return errors.New("the gateway is started by `proa up --driver docker`")
	}
	if c.layout, err = layout.For(link.DataDir(c.name)); err != nil {
		return err
	}
	if err := container.TrustVolumes(); err != nil {
		return err
	}
	return mode(c, ctx)
}

func (c cluster) init(ctx context.Context) error {
	if err := errors.Join(container.Prepare(), os.MkdirAll(link.StateDir(c.name), 0o700)); err != nil {
		return err
	}
	removeScratch(link.ScratchPrefix)
	// Docker turns IPv6 off in an IPv4 network, but a dual-stack cluster needs it inside. The kernel may lack it.
	_ = os.WriteFile("/proc/sys/net/ipv6/conf/all/disable_ipv6", []byte("0"), 0)
	shared, err := unixsocket.Listen(sharedControl(c.name))
	if err != nil {
		return err
	}
	defer shared.Close()
	go sysrelay.ToUnix(shared, c.layout.Control())
	if err := atomicfile.Write(preparedFile, []byte(os.Getenv(nft.SubstitutesEnv)), 0o600); err != nil {
		return err
	}
	i := container.Init{
		Server: []string{proa, "up"}, Down: []string{proa, "down"},
		Crashed: func() bool { return safemode.Crashed(c.layout.Run) }, Log: os.Stderr,
	}
	if c.ephemeral {
		i.Server = nil
		time.AfterFunc(patience, stopUnlessPublished)
		defer c.removeUnusedState()
	}
	return i.Adopt(ctx, func() int { return host.Owner(c.layout) })
}

// awaitPrepared waits for init, and takes over what it has found out about the kernel.
func awaitPrepared(ctx context.Context) error {
	if os.Getpid() == 1 { // the cluster is stopped, so the session has a container to itself
		return container.AdaptToKernel()
	}
	waitErr := await(ctx, "the container to start", func() bool { return fspath.Exists(preparedFile) })
	value, err := os.ReadFile(preparedFile)
	return cmp.Or(waitErr, err, os.Setenv(nft.SubstitutesEnv, string(value)))
}

// stopUnlessPublished stops a container whose client was killed before it had started the forwarder.
func stopUnlessPublished() {
	if !fspath.Exists(portsFile) {
		stopContainer()
	}
}

// removeUnusedState deletes what an ephemeral cluster has in the shared volume, unless a persistent one has its name.
func (c cluster) removeUnusedState() {
	if beneath.Unmount(c.layout.Data, syscall.MNT_DETACH) == nil { // a killed server has left its tmpfs
		_ = os.Remove(c.layout.Data) // only if it is empty
	}
	if !c.layout.HoldsCluster() {
		_ = os.RemoveAll(link.StateDir(c.name)) // a later cluster of that name overwrites what remains
	}
}

// sharedControl returns the path at which other containers reach a cluster's control socket, in order to copy it.
func sharedControl(name string) string { return link.StateDir(name) + "/control.sock" }

// borrowControl makes the control socket of another container's cluster appear where a host would have it.
func borrowControl(name string) (release func(), err error) {
	l, err := layout.For(link.DataDir(name))
	if err != nil {
		return nil, err
	}
	release = func() { _, _ = os.Remove(l.Control()), os.Remove(l.Run) }
	release()
	return release, errors.Join(os.MkdirAll(filepath.Dir(l.Control()), 0o700), os.Symlink(sharedControl(name), l.Control()))
}

// await polls until done reports true.
func await(ctx context.Context, what string, done func() bool) error {
	condition := func(context.Context) (bool, error) { return done(), nil }
	if wait.PollUntilContextTimeout(ctx, 10*time.Millisecond, patience, true, condition) != nil {
		return fmt.Errorf("gave up waiting for %s", what)
	}
	return nil
}
