package rootless

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/network/netdump"
	"github.com/proa-project/proa/internal/sys/advice"
	"github.com/proa-project/proa/internal/sys/filelock"
)

// Config describes a cluster's namespaces. It is passed to child processes as JSON.
type Config struct {
	Data string `json:"data"` // data directory, an absolute path
	// Run is the host directory that is mounted at /run/proa inside the namespaces. Its contents do not outlive the
	// namespaces.
	Run string `json:"run"`
	// APIPort is the API server port to forward from the host, along with the NodePorts. If it is 0, no network is set
	// up, which is enough for commands that only access files.
	APIPort int `json:"apiPort"`
	// NodePorts is FIRST-LAST. "" keeps the forwarded range, or selects the default.
	NodePorts string `json:"nodePorts,omitempty"`
	// Mapped has the host's ports that port mappings listen on, by "tcp" and "udp". They are left out of the NodePorts.
	// nil keeps those that are left out now.
	Mapped map[string][]int `json:"mapped"`
	// OnlyAPIAt, if set, is the host's address from which the API server's port, and no other, is forwarded.
	OnlyAPIAt string   `json:"onlyAPIAt,omitempty"`
	User      int      `json:"user"` // the user's ID on the host
	Lifetime  Lifetime `json:"lifetime"`
	// Holder is the command line of the process that keeps the namespaces alive. It must call Hold with this
	// configuration.
	Holder []string `json:"-"`
	// Broker is the command line of the process that creates sockets on the host. It must call ServeHostSockets.
	Broker []string `json:"-"`
}

// Exist reports whether the cluster's namespaces exist.
func (c Config) Exist() bool {
	r, err := c.load()
	return err == nil && r.Holder.alive()
}

// lock serializes the creation and removal of the cluster's namespaces across processes.
func (c Config) lock(ctx context.Context) (unlock func(), err error) {
	if err := os.MkdirAll(c.Data, 0o700); err != nil {
		return nil, err
	}
	dir, err := os.Open(c.Data)
	if err != nil {
		return nil, err
	}
	if err := filelock.Wait(ctx, dir); err != nil {
		dir.Close()
		if errors.Is(err, filelock.ErrLocked) {
			return nil, ctx.Err()
		}
		return nil, fmt.Errorf("lock %s: %w", c.Data, err)
	}
	return func() { dir.Close() }, nil
}

// open creates the cluster's namespaces if they do not exist, and starts their network if APIPort is set.
func (c Config) open(ctx context.Context) (r record, made bool, err error) {
	if r, err = c.load(); err != nil {
		return r, false, err
	}
	if r.Holder.alive() {
		err = joinCgroups(r.Holder.PID)
	} else {
		// The helpers outlive a holder that was killed, and pasta would keep the forwarded ports.
		if err := errors.Join(r.Network.end(), r.Broker.end()); err != nil {
			return r, false, err
		}
		made = true
		r, err = c.create(ctx)
	}
	if err == nil && c.Lifetime == Lasting && !r.Broker.alive() { // only a server needs the socket broker
		if r.Broker, err = c.startBroker(r.Holder.PID); err == nil {
			err = c.save(r)
		}
		if err != nil && made {
			err = errors.Join(err, r.Holder.end())
		}
	}
	if forwarded := cmp.Or(r.NodePorts, defaultNodePorts); err == nil && r.Network.alive() && cmp.Or(c.NodePorts, forwarded) != forwarded {
		err = advice.Errorf("ports %s are forwarded to this cluster; run %s first to change --service-node-port-range", forwarded, advice.Run("down"))
	}
	c.NodePorts = cmp.Or(c.NodePorts, r.NodePorts)
	if c.Mapped == nil {
		c.Mapped = r.Mapped
	} else {
		c.Mapped = c.mappedNodePorts()
	}
	if err == nil && r.Network.alive() && !maps.EqualFunc(c.Mapped, r.Mapped, slices.Equal) {
		err = advice.Errorf("ports %s are forwarded to this cluster; run %s first to change --publish for one of them",
			cmp.Or(c.NodePorts, defaultNodePorts), advice.Run("down"))
	}
	if err != nil || c.APIPort == 0 || r.Network.alive() && r.APIPort == c.APIPort {
		return r, made, err
	}
	if r.Network.alive() {
		return r, made, advice.Errorf("port %d is forwarded to this cluster; run %s first to change --api-port", r.APIPort, advice.Run("down"))
	}
	if r.HostRanges, err = netdump.RoutedRanges(true); err == nil {
		r.Network, err = c.startNetwork(ctx, r.Holder.PID)
	}
	if err != nil {
		if made {
			err = errors.Join(err, r.Holder.end())
		}
		return r, made, err
	}
	r.APIPort, r.NodePorts = c.APIPort, c.NodePorts
	r.Mapped = c.Mapped
	return r, made, c.save(r)
}

// create creates new namespaces. It clears the run directory, whose contents refer to processes and mounts that are
// gone.
func (c Config) create(ctx context.Context) (r record, err error) {
	if err := errors.Join(os.RemoveAll(c.Run), os.MkdirAll(c.Run, 0o711)); err != nil {
		return r, fmt.Errorf("run directory: %w", err)
	}
	first := exec.CommandContext(ctx, "sleep", "infinity")
	first.SysProcAttr = &syscall.SysProcAttr{Cloneflags: unix.CLONE_NEWUSER, Pdeathsig: syscall.SIGKILL}
	if err := first.Start(); err != nil {
		return r, fmt.Errorf("create user namespace: %w", err)
	}
	defer func() {
		_ = first.Process.Kill()
		_ = first.Wait()
	}()
	if err := mapIDs(first.Process.Pid); err != nil {
		return r, err
	}
	// Create the other namespaces after mapping the IDs. The kernel makes the user namespace's UID 0 the owner of a new
	// network namespace's files, so UID 0 must already be mapped.
	pid, err := c.startHolder(first.Process.Pid)
	if err != nil {
		return r, err
	}
	if r.Holder, err = processOf(pid); err != nil {
		return r, err
	}
	return r, c.save(r)
}

// reportFD is the descriptor on which Hold reports an error.
const reportFD = 3

// startHolder starts the process that keeps the namespaces alive, and returns when they are ready.
func (c Config) startHolder(userNamespace int) (int, error) {
	report, w, err := os.Pipe()
	if err != nil {
		return 0, err
	}
	defer report.Close()
	cmd := exec.Command("nsenter", append([]string{"--target", strconv.Itoa(userNamespace), "--user", "--"}, c.Holder...)...)
	cmd.Dir = "/"
	// The child process (see Hold) writes its result to fd 3. Earlier steps, such as nsenter, report their errors on stderr.
	cmd.Stderr, cmd.ExtraFiles = w, []*os.File{w}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	err = cmd.Start()
	w.Close()
	if err != nil {
		return 0, fmt.Errorf("create namespaces: %w", err)
	}
	text, err := io.ReadAll(report)
	if err == nil && strings.HasSuffix(string(text), ready) {
		pid := cmd.Process.Pid
		return pid, cmd.Process.Release()
	}
	_ = cmd.Process.Kill()
	_ = cmd.Wait()
	return 0, errors.Join(fmt.Errorf("create namespaces: %s", strings.TrimSpace(string(text))), err)
}
