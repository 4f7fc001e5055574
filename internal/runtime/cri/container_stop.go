package cri

import (
	"context"
	"errors"
	"syscall"
	"time"

	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/proa-project/proa/internal/kube/saturate"
	"github.com/proa-project/proa/internal/runtime/keeper"
)

// StopContainer sends the stop signal, and kills the container if it has not exited after the timeout. Calls may overlap; the
// shortest timeout wins. As with containerd, the stop signal is sent only once, because many processes abort on a second signal.
func (s *Service) StopContainer(ctx context.Context, req *runtimeapi.StopContainerRequest) (*runtimeapi.StopContainerResponse, error) {
	c := s.container(req.ContainerId)
	if c == nil {
		return &runtimeapi.StopContainerResponse{}, nil
	}
	if st, _ := s.snapshot(c); st.State != keeper.Running {
		return &runtimeapi.StopContainerResponse{}, nil
	}
	if req.Timeout > 0 {
		stopped, err := s.stopGracefully(ctx, c, saturate.Seconds(req.Timeout))
		if err != nil {
			return nil, wrap(err, "stop container %s", c.id)
		}
		if stopped {
			return &runtimeapi.StopContainerResponse{}, nil
		}
	}
	stopped, err := s.signal(ctx, c, syscall.SIGKILL, true)
	if err == nil && !stopped {
		stopped, err = c.awaitExit(ctx, killTimeout)
	}
	if err == nil && !stopped {
		err = errors.New("still running after SIGKILL: a process may be stuck in the kernel")
	}
	if err != nil {
		return nil, wrap(err, "kill container %s", c.id)
	}
	return &runtimeapi.StopContainerResponse{}, nil
}

// stopGracefully sends the stop signal unless it was already sent, and reports whether the container exited within timeout.
func (s *Service) stopGracefully(ctx context.Context, c *container, timeout time.Duration) (bool, error) {
	if c.signalled.Swap(true) {
		return c.awaitExit(ctx, timeout)
	}
	exited, err := s.signal(ctx, c, stopSignal(s.configOf(c), c.record.StopSignal), false)
	if err != nil {
		c.signalled.Store(false)
	}
	if exited || err != nil {
		return exited, err
	}
	return c.awaitExit(ctx, timeout)
}

// killTimeout is how long the kernel may take to terminate a killed process, which may be blocked on disk I/O.
const killTimeout = 2 * time.Minute

// signal sends a signal, or reports that the container has already exited.
func (s *Service) signal(ctx context.Context, c *container, sig syscall.Signal, all bool) (exited bool, err error) {
	err = s.cfg.Keeper.Signal(ctx, c.id, sig, all)
	if errors.Is(err, keeper.ErrNotRunning) || errors.Is(err, keeper.ErrNotFound) {
		// The container has exited, but the exit event may not have arrived yet, so fetch the final status.
		if st, err := s.cfg.Keeper.Container(ctx, c.id); err == nil {
			s.updateContainerStatus(st)
		}
		return true, nil
	}
	return false, err
}

// awaitExit waits up to timeout and reports whether the container has exited.
func (c *container) awaitExit(ctx context.Context, timeout time.Duration) (bool, error) {
	timer := time.NewTimer(timeout)
	defer timer.Stop()
	select {
	case <-c.exited:
		return true, nil
	case <-timer.C:
		return false, nil
	case <-ctx.Done():
		return false, ctx.Err()
	}
}
