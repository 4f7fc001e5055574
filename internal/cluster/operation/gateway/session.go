package gateway

import (
	"context"
	"encoding/binary"
	"errors"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"

	"golang.org/x/crypto/ssh"
	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/cluster/handle/link"
	"github.com/proa-project/proa/internal/sys/atomicfile"
)

// session serves a client until it disconnects. Relative paths are in a directory that is deleted then.
func (c cluster) session(ctx context.Context) error {
	signal.Notify(make(chan os.Signal, 1), unix.SIGPIPE) // the cleanup must run after a disconnection
	if err := awaitPrepared(ctx); err != nil {
		return err
	}
	scratch, err := os.MkdirTemp(filepath.Dir(link.ScratchPrefix), filepath.Base(link.ScratchPrefix))
	if err := errors.Join(err, os.Chdir(scratch)); err != nil {
		return err
	}
	conn, err := link.Accept(os.Stdin, os.Stdout)
	if err != nil {
		return errors.Join(err, os.Remove(scratch))
	}
	if os.Getpid() == 1 { // a stopped cluster has no forwarder
		proxyPorts{}.update(conn, c.layout.Data)
	}

	var linger atomic.Bool
	var shown window
	handlers := link.FileHandlers()
	handlers[link.OpResize] = link.Handle(shown.resize)
	handlers[link.OpListen] = conn.Listener(link.Anywhere)
	handlers[link.OpRun] = link.Handle(func(ctx context.Context, command link.Command, data ssh.Channel) (any, error) {
		linger.CompareAndSwap(false, command.Linger)
		return c.run(ctx, command, data, &shown)
	})
	handlers[link.OpPublish] = link.Handle(func(ctx context.Context, client link.Publisher, _ ssh.Channel) (any, error) {
		return nil, c.publish(ctx, conn, client)
	})
	handlers[link.OpUnpublish] = link.Handle(func(ctx context.Context, client link.Publisher, _ ssh.Channel) (any, error) {
		claim, err := claimPorts(ctx, client.ID)
		if err != nil {
			return nil, err
		}
		return nil, claim.Close()
	})
	handlers[link.OpAwaitPorts] = func(ctx context.Context, _ []byte, _ ssh.Channel) (any, error) { return nil, c.awaitPorts(ctx) }
	handlers[link.OpPublishOne] = link.Handle(func(_ context.Context, m link.Mapping, _ ssh.Channel) (any, error) {
		port, _, err := conn.Forward(link.Endpoint{Port: m.Client}, link.Endpoint{Port: m.Container})
		return port, err
	})
	conn.Serve(handlers)
	if err = os.RemoveAll(scratch); linger.Load() {
		<-ctx.Done()
	}
	return err
}

// removeScratch deletes the directories of sessions that were killed with the container. They may hold copies of backups.
func removeScratch(prefix string) {
	dirs, _ := filepath.Glob(prefix + "*") // the pattern is valid
	for _, dir := range dirs {
		_ = os.RemoveAll(dir) // the cluster can start without the space
	}
}

// run runs a command and returns its exit code. Cancelling ctx interrupts it, as Ctrl-C does.
func (c cluster) run(ctx context.Context, command link.Command, data ssh.Channel, shown *window) (code int, err error) {
	if command.Template != "" && command.Template != c.name {
		release, err := borrowControl(command.Template)
		if err != nil {
			return 0, err
		}
		defer release()
	}
	const zoneFile = link.RunDir + "/zone"
	if err := atomicfile.Write(zoneFile, fixedZone(command.UTCOffset), 0o644); err != nil {
		return 0, err
	}
	cmd := exec.CommandContext(ctx, proa, command.Args...)
	cmd.Args[0], cmd.Env = "proa", slices.Concat(os.Environ(), c.defaultProxy(command), command.Env, []string{"TZ=" + zoneFile})
	cmd.Cancel, cmd.WaitDelay = func() error { return cmd.Process.Signal(os.Interrupt) }, patience

	err = shown.run(cmd, command, data)
	if cmd.ProcessState != nil && cmd.ProcessState.Exited() {
		return cmd.ProcessState.ExitCode(), nil
	}
	return 0, err
}

// takeProxy removes the proxy variables that the daemon has copied into the container, and returns them. They never
// change, and would override the cluster's saved proxy at each start.
func takeProxy() (env []string) {
	for _, name := range link.ProxyVariables {
		if value, set := os.LookupEnv(name); set {
			env = append(env, name+"="+value)
		}
		_ = os.Unsetenv(name) // the name is valid
	}
	return env
}

// defaultProxy returns those variables for a new cluster, unless the client has a proxy itself.
func (c cluster) defaultProxy(invocation link.Command) []string {
	setsProxy := func(variable string) bool {
		name, _, _ := strings.Cut(strings.ToUpper(variable), "=")
		return name == "HTTP_PROXY" || name == "HTTPS_PROXY"
	}
	if c.layout.HoldsCluster() || slices.ContainsFunc(invocation.Env, setsProxy) {
		return nil
	}
	return c.daemonProxy
}

// fixedZone returns a time zone file (RFC 8536) with one offset. The image has no zone database.
func fixedZone(offset int) []byte {
	const name = "local\x00"
	file := append([]byte("TZif"), make([]byte, 32)...) // version 1, without transitions or leap seconds
	for _, n := range []int{1, len(name), offset} {
		file = binary.BigEndian.AppendUint32(file, uint32(n))
	}
	return append(file, "\x00\x00"+name...)
}

func stopContainer() { _ = unix.Kill(1, unix.SIGTERM) }
