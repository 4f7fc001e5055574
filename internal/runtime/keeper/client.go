package keeper

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"sync"
	"syscall"
	"time"

	"github.com/opencontainers/runtime-spec/specs-go"

	"github.com/proa-project/proa/internal/runtime/keeper/wire"
)

var _ Keeper = (*Client)(nil)

// maxIdleConns is how many unused connections are kept open for later calls.
const maxIdleConns = 4

// Client implements Keeper over the keeper's Unix socket. It reconnects on demand, so it remains usable across keeper
// restarts.
type Client struct {
	socket       string
	libcontainer bool // copied from LaunchConfig.Libcontainer

	mu     sync.Mutex
	idle   []*wire.Conn
	closed bool
}

// Dial connects to the keeper that listens on the socket. It has no timeout other than ctx, because a healthy keeper
// may be slow, and the kernel closes the connection if the keeper exits. The error is ErrProtocol if the keeper uses
// another protocol version.
func Dial(ctx context.Context, socket string) (*Client, error) {
	c := &Client{socket: socket}
	v, err := c.Version(ctx)
	if err != nil {
		return nil, err
	}
	if v.Protocol != Protocol {
		_ = c.Close()
		return nil, fmt.Errorf("keeper %s (pid %d) uses protocol %d, not %d: %w", v.Version, v.PID, v.Protocol, Protocol, ErrProtocol)
	}
	return c, nil
}

// WaitForEnd returns when the keeper has exited, or with an error when ctx is done.
func (c *Client) WaitForEnd(ctx context.Context) error {
	conn, err := c.acquire()
	if errors.Is(err, ErrUnavailable) {
		return nil
	}
	if err != nil {
		return err
	}
	defer conn.Close()
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	defer stop()
	// The keeper sends nothing unsolicited, so Receive blocks until the connection closes.
	_, _, files, _ := conn.Receive()
	wire.CloseAll(files)
	return ctx.Err()
}

// Replace upgrades the proa-keeper process that listens on socket to the binary at path. Unlike Dial, it works with any
// protocol version, because the Version and Upgrade requests are the same in all versions.
func Replace(ctx context.Context, socket, path string) error {
	c := &Client{socket: socket}
	defer c.Close()
	return c.Upgrade(ctx, path)
}

// Close closes the idle connections; later calls fail.
func (c *Client) Close() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closed = true
	for _, conn := range c.idle {
		_ = conn.Close()
	}
	c.idle = nil
	return nil
}

func (c *Client) acquire() (*wire.Conn, error) {
	c.mu.Lock()
	for len(c.idle) > 0 {
		conn := c.idle[len(c.idle)-1]
		c.idle = c.idle[:len(c.idle)-1]
		if conn.Alive() {
			c.mu.Unlock()
			return conn, nil
		}
		_ = conn.Close()
	}
	closed := c.closed
	c.mu.Unlock()
	if closed {
		return nil, fmt.Errorf("client is closed: %w", ErrUnavailable)
	}
	u, err := net.DialUnix("unix", nil, &net.UnixAddr{Name: c.socket, Net: "unix"})
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	return wire.NewConn(u), nil
}

func (c *Client) release(conn *wire.Conn) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed || len(c.idle) >= maxIdleConns {
		_ = conn.Close()
		return
	}
	c.idle = append(c.idle, conn)
}

// roundTrip sends one request and reads its response. On success it also returns the connection, which may carry a
// stream next. The caller must release or close the connection.
func (c *Client) roundTrip(ctx context.Context, m Method, in any, send ...*os.File) (*wire.Conn, []byte, []*os.File, error) {
	if err := ctx.Err(); err != nil {
		return nil, nil, nil, err
	}
	conn, err := c.acquire()
	if err != nil {
		return nil, nil, nil, err
	}
	stop := context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })
	err = conn.Send(string(m), in, send...)
	var head string
	var body []byte
	var files []*os.File
	if err == nil {
		head, body, files, err = conn.Receive()
	}
	if !stop() && err == nil {
		// ctx was cancelled just after the response arrived. Discard the connection, because it may now have an expired
		// deadline.
		err = ctx.Err()
	}
	if err != nil {
		wire.CloseAll(files)
		_ = conn.Close()
		if ctx.Err() != nil {
			return nil, nil, nil, fmt.Errorf("%s: %w", m, ctx.Err())
		}
		return nil, nil, nil, fmt.Errorf("%s: %w: %w", m, ErrUnavailable, err)
	}
	if err := DecodeError(head); err != nil {
		wire.CloseAll(files)
		c.release(conn)
		return nil, nil, nil, err
	}
	return conn, body, files, nil
}

// call sends a non-streaming request and decodes the response into out.
func (c *Client) call(ctx context.Context, m Method, in, out any) error {
	conn, body, files, err := c.roundTrip(ctx, m, in)
	if err != nil {
		return err
	}
	wire.CloseAll(files)
	c.release(conn)
	return decode(m, body, out)
}

func decode(m Method, body []byte, out any) error {
	if out == nil {
		return nil
	}
	if err := json.Unmarshal(body, out); err != nil {
		return fmt.Errorf("%s: decode response: %w", m, err)
	}
	return nil
}

// StartSandbox starts a sandbox; see [Keeper].
func (c *Client) StartSandbox(ctx context.Context, s Sandbox) (st SandboxStatus, err error) {
	return st, c.call(ctx, MethodStartSandbox, s, &st)
}

// StopSandbox stops a sandbox; see [Keeper].
func (c *Client) StopSandbox(ctx context.Context, id string) error {
	return c.call(ctx, MethodStopSandbox, IDRequest{id}, nil)
}

// ReleaseSandbox frees a sandbox's kernel resources; see [Keeper].
func (c *Client) ReleaseSandbox(ctx context.Context, id string) error {
	return c.call(ctx, MethodReleaseSandbox, IDRequest{id}, nil)
}

// RemoveSandbox removes a sandbox; see [Keeper].
func (c *Client) RemoveSandbox(ctx context.Context, id string) error {
	return c.call(ctx, MethodRemoveSandbox, IDRequest{id}, nil)
}

// Sandbox returns the status of a sandbox; see [Keeper].
func (c *Client) Sandbox(ctx context.Context, id string) (st SandboxStatus, err error) {
	return st, c.call(ctx, MethodSandbox, IDRequest{id}, &st)
}

// Sandboxes lists all sandboxes; see [Keeper].
func (c *Client) Sandboxes(ctx context.Context) (all []SandboxStatus, err error) {
	return all, c.call(ctx, MethodSandboxes, nil, &all)
}

// Create creates a container; see [Keeper].
func (c *Client) Create(ctx context.Context, r Container) (st ContainerStatus, err error) {
	r.Libcontainer = r.Libcontainer || c.libcontainer
	return st, c.call(ctx, MethodCreate, r, &st)
}

// Start starts a created container; see [Keeper].
func (c *Client) Start(ctx context.Context, id string) (st ContainerStatus, err error) {
	return st, c.call(ctx, MethodStart, IDRequest{id}, &st)
}

// Run creates and starts a container; see [Keeper].
func (c *Client) Run(ctx context.Context, r Container) (st ContainerStatus, err error) {
	r.Libcontainer = r.Libcontainer || c.libcontainer
	return st, c.call(ctx, MethodRun, r, &st)
}

// Signal sends a signal to a container; see [Keeper].
func (c *Client) Signal(ctx context.Context, id string, sig syscall.Signal, all bool) error {
	return c.call(ctx, MethodSignal, SignalRequest{id, sig, all}, nil)
}

// Wait returns when the container has exited. It subscribes to events before it reads the status, so that it can't miss
// the exit.
func (c *Client) Wait(ctx context.Context, id string) (ContainerStatus, error) {
	watch, cancel := context.WithCancel(ctx)
	defer cancel()
	events, err := c.Events(watch)
	if err != nil {
		return ContainerStatus{}, err
	}
	for {
		st, err := c.Container(ctx, id)
		if err != nil || st.State == Exited {
			return st, err
		}
		for e := range events {
			if e.ContainerID == id {
				break
			}
		}
		if ctx.Err() != nil {
			return st, ctx.Err()
		}
		// The channel is closed when the keeper restarts: subscribe again.
		select {
		case _, open := <-events:
			if !open {
				if events, err = c.Events(watch); err != nil {
					return st, err
				}
			}
		default:
		}
	}
}

// Remove removes a container; see [Keeper].
func (c *Client) Remove(ctx context.Context, id string) error {
	return c.call(ctx, MethodRemove, IDRequest{id}, nil)
}

// Container returns the status of a container; see [Keeper].
func (c *Client) Container(ctx context.Context, id string) (st ContainerStatus, err error) {
	return st, c.call(ctx, MethodContainer, IDRequest{id}, &st)
}

// Containers lists all containers; see [Keeper].
func (c *Client) Containers(ctx context.Context) (all []ContainerStatus, err error) {
	return all, c.call(ctx, MethodContainers, nil, &all)
}

// Resize sets the size of a container's terminal; see [Keeper].
func (c *Client) Resize(ctx context.Context, id string, size WindowSize) error {
	return c.call(ctx, MethodResize, ResizeRequest{id, size}, nil)
}

// ReopenLog opens a container's log file again; see [Keeper].
func (c *Client) ReopenLog(ctx context.Context, id string) error {
	return c.call(ctx, MethodReopenLog, IDRequest{id}, nil)
}

// UpdateResources changes the limits of a container; see [Keeper].
func (c *Client) UpdateResources(ctx context.Context, id string, r *specs.LinuxResources) error {
	return c.call(ctx, MethodUpdateResources, UpdateRequest{id, r}, nil)
}

// Checkpoint saves the processes of a container; see [Keeper].
func (c *Client) Checkpoint(ctx context.Context, id, dir string) error {
	return c.call(ctx, MethodCheckpoint, CheckpointRequest{id, dir}, nil)
}

// Stats reads the statistics of cgroups; see [Keeper].
func (c *Client) Stats(ctx context.Context, ids ...string) (all []Stats, err error) {
	return all, c.call(ctx, MethodStats, StatsRequest{ids}, &all)
}

// PrepareSeccomp precompiles a seccomp profile; see [Keeper].
func (c *Client) PrepareSeccomp(ctx context.Context, profile *specs.LinuxSeccomp) error {
	return c.call(ctx, MethodPrepareSeccomp, profile, nil)
}

// Version returns the version of the running keeper; see [Keeper].
func (c *Client) Version(ctx context.Context) (v Version, err error) {
	return v, c.call(ctx, MethodVersion, nil, &v)
}

// Upgrade replaces the binary of the running keeper; see [Keeper].
func (c *Client) Upgrade(ctx context.Context, path string) error {
	return c.call(ctx, MethodUpgrade, UpgradeRequest{path}, nil)
}

// Shutdown stops the keeper and waits for its process to exit; see [Keeper].
func (c *Client) Shutdown(ctx context.Context, force bool) error {
	conn, _, files, err := c.roundTrip(ctx, MethodShutdown, ShutdownRequest{force})
	if err != nil {
		return err
	}
	defer conn.Close()
	wire.CloseAll(files)
	stop := context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })
	defer stop()
	// The keeper has responded; its connections close when its process exits.
	if _, _, _, err := conn.Receive(); errors.Is(err, wire.ErrIdle) {
		return fmt.Errorf("%s: %w", MethodShutdown, ctx.Err())
	}
	return nil
}
