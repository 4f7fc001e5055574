package server

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"github.com/opencontainers/runtime-spec/specs-go"

	"github.com/proa-project/proa/internal/runtime/keeper"
	"github.com/proa-project/proa/internal/sys/budget"
)

// call serves a request that has one response and no stream.
func (s *Server) call(ctx context.Context, m keeper.Method, body []byte) (any, error) {
	switch m {
	case keeper.MethodStartSandbox:
		return handle(m, body, func(in keeper.Sandbox) (any, error) { return s.startSandbox(in) })
	case keeper.MethodStopSandbox:
		return handle(m, body, func(in keeper.IDRequest) (any, error) { return nil, s.stopSandbox(ctx, in.ID) })
	case keeper.MethodReleaseSandbox:
		return handle(m, body, func(in keeper.IDRequest) (any, error) { return nil, s.releaseSandbox(ctx, in.ID) })
	case keeper.MethodRemoveSandbox:
		return handle(m, body, func(in keeper.IDRequest) (any, error) { return nil, s.removeSandbox(ctx, in.ID) })
	case keeper.MethodSandbox:
		return handle(m, body, func(in keeper.IDRequest) (any, error) { return s.sandboxStatus(in.ID) })
	case keeper.MethodSandboxes:
		return s.listSandboxes(), nil
	case keeper.MethodCreate:
		return handle(m, body, func(in keeper.Container) (any, error) { return s.create(in, len(body)) })
	case keeper.MethodStart:
		return handle(m, body, func(in keeper.IDRequest) (any, error) { return s.startContainer(ctx, in.ID) })
	case keeper.MethodRun:
		return handle(m, body, func(in keeper.Container) (any, error) {
			if _, err := s.createContainer(in); err != nil {
				return nil, err
			}
			return s.startContainer(ctx, in.ID)
		})
	case keeper.MethodSignal:
		return handle(m, body, func(in keeper.SignalRequest) (any, error) { return nil, s.signalContainer(in) })
	case keeper.MethodRemove:
		return handle(m, body, func(in keeper.IDRequest) (any, error) { return nil, s.removeContainer(ctx, in.ID) })
	case keeper.MethodContainer:
		return handle(m, body, func(in keeper.IDRequest) (any, error) { return s.containerStatus(in.ID) })
	case keeper.MethodContainers:
		return s.listContainers(), nil
	case keeper.MethodResize:
		return handle(m, body, func(in keeper.ResizeRequest) (any, error) { return nil, s.resize(in) })
	case keeper.MethodReopenLog:
		return handle(m, body, func(in keeper.IDRequest) (any, error) { return nil, s.reopenLog(in.ID) })
	case keeper.MethodUpdateResources:
		return handle(m, body, func(in keeper.UpdateRequest) (any, error) { return nil, s.updateResources(in) })
	case keeper.MethodCheckpoint:
		return handle(m, body, func(in keeper.CheckpointRequest) (any, error) { return nil, s.checkpoint(in) })
	case keeper.MethodStats:
		return handle(m, body, func(in keeper.StatsRequest) (any, error) { return s.stats(in.IDs), nil })
	case keeper.MethodPrepareSeccomp:
		return handle(m, body, func(in specs.LinuxSeccomp) (any, error) { return nil, s.cfg.Runtime.PrepareSeccomp(&in) })
	case keeper.MethodVersion:
		return s.version(), nil
	}
	return nil, fmt.Errorf("method %q: %w", m, keeper.ErrInvalid)
}

// handle decodes the body of a request and calls f with it.
func handle[T any](m keeper.Method, body []byte, f func(T) (any, error)) (any, error) {
	in, err := decodeBody[T](m, body)
	if err != nil {
		return nil, err
	}
	return f(in)
}

// create creates a container from a request of the given size. It responds to a large one only when the spec is no longer
// needed, so that a client that limits its requests also limits the keeper's memory.
func (s *Server) create(in keeper.Container, size int) (keeper.ContainerStatus, error) {
	c, err := s.createContainer(in)
	if err != nil {
		return keeper.ContainerStatus{}, err
	}
	if size > budget.Small {
		<-c.prepared
	}
	return s.containerStatus(c.id)
}

// stats reads the statistics of cgroups; see keeper.Keeper.
func (s *Server) stats(ids []string) []keeper.Stats {
	if len(ids) == 0 {
		for _, st := range s.listContainers() {
			if st.State == keeper.Running {
				ids = append(ids, st.ID)
			}
		}
	}
	all := make([]keeper.Stats, 0, len(ids))
	for _, id := range ids {
		path := s.cgroupOf(id)
		if path == "" {
			continue
		}
		st, err := s.cgroups.Stats(path)
		if err != nil {
			if !errors.Is(err, fs.ErrNotExist) {
				s.cfg.Log.Warn("Failed to read cgroup statistics", "id", id, "err", err)
			}
			continue
		}
		st.ID = id
		all = append(all, st)
	}
	return all
}

// cgroupOf returns the cgroup path of a running container or sandbox, or "" if there is none. If id starts with a
// slash, it is treated as a cgroup path.
func (s *Server) cgroupOf(id string) string {
	if strings.HasPrefix(id, "/") {
		if strings.Contains(id, "..") {
			return ""
		}
		return id
	}
	if st, err := s.containerStatus(id); err == nil && st.State == keeper.Running {
		return st.Cgroup
	}
	if st, err := s.sandboxStatus(id); err == nil && st.Running {
		return st.Cgroup
	}
	return ""
}
