package server

import (
	"fmt"
	"path/filepath"

	"github.com/proa-project/proa/internal/runtime/keeper"
	"github.com/proa-project/proa/internal/runtime/keeper/crilog"
)

// Checkpointer is a Runtime that can save the processes of a container.
type Checkpointer interface {
	// Checkpoint implements keeper.Keeper's method. fifos are the paths of the container's output.
	Checkpoint(id, dir string, fifos []string) error
}

func (s *Server) checkpoint(r keeper.CheckpointRequest) error {
	c, err := s.runningContainer(r.ID)
	if err != nil {
		return err
	}
	c.op.Lock()
	defer c.op.Unlock()

	runtime, ok := s.runtimeOf(c.record).(Checkpointer)
	if !ok {
		return fmt.Errorf("only containers of the built-in runtime have checkpoints: %w", keeper.ErrInvalid)
	}
	dir := s.store.containerDir(r.ID)
	return runtime.Checkpoint(r.ID, r.Dir, []string{filepath.Join(dir, crilog.Stdout), filepath.Join(dir, crilog.Stderr)})
}
