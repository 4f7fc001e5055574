package driver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/proa-project/proa/internal/cluster/handle"
	"github.com/proa-project/proa/internal/cluster/handle/link"
	"github.com/proa-project/proa/internal/cluster/state/kubeconfig"
	"github.com/proa-project/proa/internal/config/plan"
	"github.com/proa-project/proa/internal/config/settings"
	"github.com/proa-project/proa/internal/config/target"
	"github.com/proa-project/proa/internal/sys/fspath"
)

// startPlan is an upRequest in the container's terms.
type startPlan struct {
	*upRequest
	files filePlan
	flags []handle.Argument
	name  string // of the file, as errors show it
	text  []byte
}

// Up provides the container and its forwarder, runs `proa up` in it, and updates the kubeconfig.
func (c *cluster) Up(ctx context.Context, line handle.Command) (started handle.Started, err error) {
	defer func() { err = orInterrupted(ctx, err) }()
	r := requestOf(line)
	release, err := c.acquire(ctx)
	if err != nil {
		return started, err
	}
	defer release()
	for note := range strings.Lines(r.Notes) {
		c.Progress.Infof("%s", strings.TrimSpace(note))
	}
	start, err := c.plan(ctx, r)
	if err != nil {
		return started, err
	}
	isNew, wasRunning := !c.exists(), c.container.State.Running
	c.Creating = c.Creating || c.Address == ""
	if err = c.provide(ctx, start); err == nil {
		started, err = c.runUp(ctx, start)
	}
	if err != nil && !wasRunning {
		if err := c.rollBack(context.WithoutCancel(ctx), isNew); err != nil {
			c.Progress.Warnf("the container was not cleaned up: %v", err)
		}
	}
	return started, err
}

// plan makes the checks that need no container.
func (c *cluster) plan(ctx context.Context, r *upRequest) (p startPlan, err error) {
	if err := c.checkRequest(r); err != nil {
		return p, err
	}
	if !c.container.State.Running {
		g, ctx := errgroup.WithContext(ctx)
		g.Go(func() error { return c.Daemon.Check(ctx) })
		g.Go(func() error { return c.findImage(ctx) })
		if err := g.Wait(); err != nil {
			return p, err
		}
	}
	p = startPlan{upRequest: r, files: filePlan{cluster: c, isShared: func(local string) error { return c.checkShared(ctx, local) }}}
	// Saved settings and existing nodes may use the earlier mounts. A container cannot start if one is gone.
	p.files.mounts = slices.DeleteFunc(slices.Clone(c.Mounts), func(local string) bool {
		gone := !c.container.State.Running && !fspath.Exists(local)
		if gone {
			c.Progress.Warnf("%s no longer exists, so it is not mounted until a flag or proa.yaml names it again", local)
		}
		return gone
	})
	if p.flags, p.name, p.text, err = r.translate(p.files.place); err != nil {
		return p, err
	}
	if c.container.State.Running && !slices.Equal(p.files.mounts, c.Mounts) {
		return p, fmt.Errorf("a running container cannot get more mounts: run %s first", c.advice("down"))
	}
	return p, nil
}

func (c *cluster) checkRequest(r *upRequest) (err error) {
	if r.Backup.To.Dir != "" {
		return fmt.Errorf("--backup-to: %w", errBackupDir)
	}
	if c.Owner != 0 && c.Container == "" { // an ephemeral cluster whose forwarder was killed
		c.record = record{Daemon: c.Daemon}
	}
	if !c.exists() { // for an existing cluster, the container knows the other settings
		if _, err := plan.Make(plan.Request{Settings: r.Settings, Driver: string(c.Daemon)}, plan.Facts{}); err != nil {
			return err
		}
	}
	if !c.exists() && c.CheckRanges != nil {
		if err := c.CheckRanges(r.Settings); err != nil {
			return err
		}
	}
	if r.Ephemeral {
		if c.exists() {
			return fmt.Errorf("--ephemeral: the cluster %q already exists", c.name)
		}
		if c.Owner, err = caller(); err != nil {
			return fmt.Errorf("--ephemeral: %w", err)
		}
		r.Kubeconfig = cmp.Or(r.Kubeconfig, "-")
	}
	if r.Kubeconfig != "" && r.Kubeconfig != "-" {
		return kubeconfig.Check(r.Kubeconfig)
	}
	return nil
}

// provide leaves the container and its forwarder running.
func (c *cluster) provide(ctx context.Context, p startPlan) error {
	forwarded := c.container.State.Running && isForwarded(c.name) // that of a stopped container is about to exit
	if !c.container.State.Running {
		if err := c.reservePort(ctx, p.APIPort); err != nil {
			return err
		}
		if err := c.start(ctx, p.files.mounts); err != nil {
			return err
		}
	}
	if err := c.save(ctx); err != nil || forwarded {
		return err
	}
	return c.startForwarder()
}

// reservePort records the API server's port, which is the same on the client and in the container.
func (c *cluster) reservePort(ctx context.Context, wanted int) error {
	unlock, err := lock(ctx, statePath(commandLock), time.Minute)
	if err != nil {
		return err
	}
	defer unlock()
	port := cmp.Or(wanted, c.APIPort)
	if port == 0 {
		port = c.freePort()
	} else if !isForwarded(c.name) && !link.Available(uint16(port)) {
		return fmt.Errorf("port %d is in use: stop the process that uses it, or choose another one with --api-port", port)
	}
	c.APIPort = port
	return c.save(ctx)
}

// freePort returns a port that no cluster has, not even a stopped one.
func (c *cluster) freePort() int {
	others := c.Probe(target.Query{}).Clusters
	if c.HostClusters != nil {
		others = append(others, c.HostClusters()...)
	}
	port := settings.DefaultAPIPort
	if c.name != settings.DefaultClusterName {
		port++
	}
	taken := func(other target.Cluster) bool { return other.APIServer == apiURL(port) }
	for port < settings.DefaultAPIPort+1000 && (slices.ContainsFunc(others, taken) || !link.Available(uint16(port))) {
		port++
	}
	return port
}

func apiURL(port int) string { return "https://127.0.0.1:" + strconv.Itoa(port) }

func (c *cluster) runUp(ctx context.Context, p startPlan) (started handle.Started, err error) {
	s, err := c.connect(ctx)
	if err != nil {
		return started, err
	}
	defer s.close()

	if err := s.checkLosses(ctx); err != nil {
		return started, err
	}
	earlier := c.Localhost
	c.Localhost, c.Roots = p.localhostPorts(earlier), namedRoots()
	if err := s.recordPublicPorts(ctx, p.upRequest); err != nil {
		return started, err
	}

	for _, local := range p.files.once {
		s.names = append(s.names, c.copiedTo(local), local)
		defer s.discard(ctx, c.copiedTo(local))
		err = errors.Join(err, s.Upload(ctx, local, c.copiedTo(local)))
	}
	if p.File != "" {
		err = errors.Join(err, s.putText(ctx, p.name, p.text))
	}
	if err := errors.Join(err, s.copyFiles(ctx)); err != nil {
		return started, err
	}
	// The command reports the ports that the forwarder has. It may also replace one that is not available.
	_ = s.awaitPorts(ctx)
	out := c.Out
	if p.Kubeconfig == "-" {
		out = c.Err
	}
	if p.Ephemeral {
		c.Progress.Infof("the cluster %q stops when process %d exits", c.name, c.Owner)
	}
	if err := s.run(ctx, s.upCommand(ctx, p), streams{out: s.translated(out)}); err != nil {
		for source, ports := range earlier { // either value may be in effect now
			c.Localhost[source] = union(c.Localhost[source], ports...)
		}
		return started, errors.Join(err, c.save(ctx))
	}

	c.Creating, c.ContainerLost = false, false
	if err := errors.Join(c.save(ctx), s.awaitPorts(ctx)); err != nil {
		return started, err
	}
	return s.shareKubeconfig(ctx, p.Kubeconfig)
}

func (s *session) upCommand(ctx context.Context, p startPlan) link.Command {
	c := s.cluster
	line := handle.Command{Path: "up", Args: p.flags}
	line.Args = append(line.Args, handle.Option("kubeconfig", c.innerKubeconfig()), handle.Option("driver", target.OnHost))
	if p.APIPort == 0 && c.APIPort != 0 {
		line.Args = append(line.Args, handle.Option("api-port", strconv.Itoa(c.APIPort)))
	}
	if p.File != "" {
		line = line.With(handle.Option("file", p.name))
	}
	command := c.command(line.Words()...)
	command.Linger, command.Env = p.Ephemeral, append(s.lendLogins(ctx, p.Images), environment(link.ProxyVariables...)...)
	command.Env = append(command.Env, handle.NestedEnv+"=1")
	if settings.CheckClusterName(p.Template.From) == nil {
		command.Template = p.Template.From
	}
	return command
}

// discard deletes a path in the container. A failure only wastes space.
func (s *session) discard(ctx context.Context, path string) {
	_ = s.Call(context.WithoutCancel(ctx), link.OpRemove, link.Removal{Path: path}, nil)
}

// rollBack stops the container after a failed start, unless the server is running. It also removes the container if
// that leaves no cluster behind.
func (c *cluster) rollBack(ctx context.Context, isNew bool) error {
	own := c.Container
	if err := c.find(ctx); err != nil {
		return err
	}
	if isNew && c.container.State.Running && c.Container != own { // another client of the daemon has taken the name
		return c.forget(ctx)
	}
	if c.container.State.Running && !c.isEphemeral() {
		s, err := c.connect(ctx)
		if err != nil {
			return errors.Join(err, c.stop(ctx))
		}
		serves := s.run(ctx, c.command("status"), streams{out: io.Discard, err: io.Discard}) == nil
		if isNew = isNew && !s.holdsCluster(ctx); isNew {
			s.discard(ctx, link.StateDir(c.name))
		}
		if s.close(); serves {
			return nil
		}
	}
	if err := c.stop(ctx); err != nil || !isNew {
		return err
	}
	return c.remove(ctx)
}
