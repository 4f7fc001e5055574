package server

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/proa-project/proa/internal/runtime/keeper"
	"github.com/proa-project/proa/internal/runtime/keeper/process"
)

// containerEntry is the in-memory state of a container. Its lifecycle is implemented in container_create.go,
// container_start.go and container_exit.go.
type containerEntry struct {
	id string
	// ctx is cancelled when the container exits or is killed, which aborts any process start in progress.
	ctx    context.Context
	cancel context.CancelFunc

	// op serializes changes to the container. Callers that do not hold op read the record under the server's mutex.
	op      sync.Mutex
	record  containerRecord
	proc    *process.Process
	streams *streams
	// prepared is closed when preparation finishes: either the init process is waiting for Start, or prepareErr is set.
	prepared   chan struct{}
	prepareErr error
	exited     chan struct{} // closed when the container has exited
	// execs is read-locked while an exec process starts. containerExited takes the write lock, so that it does not miss a
	// starting process when it kills the cgroup.
	execs sync.RWMutex
	// streamMu protects streams from being closed while in use by callers that do not hold op.
	streamMu sync.Mutex
}

func newContainerEntry(id string, record containerRecord) *containerEntry {
	c := &containerEntry{id: id, record: record, prepared: make(chan struct{}), exited: make(chan struct{})}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	return c
}

// processStartTimeout limits how long starting a process in a container may take. Without it, the container could block
// the start forever. The value matches the kubelet's timeout for runtime requests.
const processStartTimeout = 2 * time.Minute

// containerRecordOf returns a container's record. Use it when c.op is not held.
func (s *Server) containerRecordOf(c *containerEntry) containerRecord {
	s.mu.Lock()
	defer s.mu.Unlock()
	return c.record
}

func (s *Server) setContainerRecord(c *containerEntry, record containerRecord) {
	s.mu.Lock()
	c.record = record
	s.mu.Unlock()
}

func (s *Server) findContainer(id string) *containerEntry {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.containers[id]
}

func (s *Server) containerStatus(id string) (keeper.ContainerStatus, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := s.containers[id]
	if c == nil {
		return keeper.ContainerStatus{}, fmt.Errorf("container %s: %w", id, keeper.ErrNotFound)
	}
	return c.record.Status, nil
}

// listContainers returns the statuses of all containers, sorted by ID.
func (s *Server) listContainers() []keeper.ContainerStatus {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := make([]keeper.ContainerStatus, 0, len(s.containers))
	for _, c := range s.containers {
		all = append(all, c.record.Status)
	}
	slices.SortFunc(all, func(a, b keeper.ContainerStatus) int { return cmp.Compare(a.ID, b.ID) })
	return all
}

func (s *Server) containersOf(sandboxID string) []*containerEntry {
	s.mu.Lock()
	defer s.mu.Unlock()
	var all []*containerEntry
	for _, c := range s.containers {
		if c.record.Status.SandboxID == sandboxID {
			all = append(all, c)
		}
	}
	return all
}

// runningContainer returns the container if it is running, and otherwise an error that includes its state.
func (s *Server) runningContainer(id string) (*containerEntry, error) {
	c := s.findContainer(id)
	if c == nil {
		return nil, fmt.Errorf("container %s: %w", id, keeper.ErrNotFound)
	}
	st, err := s.containerStatus(id)
	if err != nil {
		return nil, err
	}
	if st.State != keeper.Running {
		return nil, fmt.Errorf("container %s is %s: %w", id, st.State, keeper.ErrNotRunning)
	}
	return c, nil
}
