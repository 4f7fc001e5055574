package server

import (
	"maps"
	"os"
	"slices"
	"sync"
	"time"
)

// inputSet holds the attachments whose input has not been copied completely. That can outlast the client's connection.
type inputSet struct {
	mu  sync.Mutex
	all map[*attachment]struct{}
}

func (in *inputSet) add(a *attachment) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.all[a] = struct{}{}
}

func (in *inputSet) remove(a *attachment) {
	in.mu.Lock()
	defer in.mu.Unlock()
	delete(in.all, a)
}

func (in *inputSet) list() []*attachment {
	in.mu.Lock()
	defer in.mu.Unlock()
	return slices.Collect(maps.Keys(in.all))
}

// copyStdin copies the client's input to the container until the client closes it.
func (a *attachment) copyStdin(s *Server, into *os.File) {
	buf := make([]byte, 8<<10)
	for {
		n, err := into.Write(a.pending)
		a.pending = a.pending[n:]
		if os.IsTimeout(err) {
			return // interrupted for an upgrade; a.stdin stays open, and the new binary resumes the copy
		}
		if err != nil {
			break // the container has closed its input
		}
		n, err = a.stdin.Read(buf)
		if os.IsTimeout(err) {
			s.inputs.remove(a)
			_ = a.stdin.Close() // in an upgrade, handOverInput has already duplicated the descriptor
			return
		}
		if err != nil {
			break
		}
		a.pending = buf[:n]
	}
	defer a.stdin.Close()
	defer s.inputs.remove(a)
	if st := s.containerRecordOf(a.c).Status; st.StdinOnce && !st.TTY {
		s.closeStdin(a.c)
	}
}

// closeStdin closes a container's stdin, including the copy in the sandbox's descriptor store.
func (s *Server) closeStdin(c *containerEntry) {
	c.streamMu.Lock()
	defer c.streamMu.Unlock()
	if c.streams == nil || c.streams.stdin == nil {
		return
	}
	if sb := s.findSandbox(s.containerRecordOf(c).Status.SandboxID); sb != nil && sb.fds != nil {
		if err := sb.fds.Drop(storedStdin(c.id)); err != nil {
			s.cfg.Log.Warn("Failed to release stored descriptors", "container", c.id, "err", err)
		}
	}
	_ = c.streams.stdin.Close()
	c.streams.stdin = nil
}

// interruptStdin stops copyStdin without closing the container's input.
func (a *attachment) interruptStdin() {
	if a.stdin != nil {
		_ = a.stdin.SetReadDeadline(time.Unix(1, 0))
	}
}

// handOverInput stops copying a client's input, and saves the rest of it in ch.
func (s *Server) handOverInput(ch *ConnHandover, a *attachment) {
	ch.ContainerID, ch.Stdin = a.c.id, s.keepFile(a.stdin)
	a.interruptStdin()
	a.c.streamMu.Lock()
	if st := a.c.streams; st != nil {
		for _, f := range []*os.File{st.stdin, st.terminal} {
			if f != nil {
				_ = f.SetWriteDeadline(time.Unix(1, 0)) // fails only if f is closed, which ends the write too
			}
		}
	}
	a.c.streamMu.Unlock()
	a.copying.Wait()
	ch.Pending = a.pending
	s.inputs.remove(a)
}

// handOverOrphanedInputs saves the inputs that remain after all connections have been handed over.
func (s *Server) handOverOrphanedInputs(h *Handover) {
	for _, a := range s.inputs.list() {
		ch := ConnHandover{FD: -1, Stdout: -1, Stderr: -1}
		s.handOverInput(&ch, a)
		h.Inputs = append(h.Inputs, ch)
	}
}

func (s *Server) resumeOrphanedInputs(h *Handover) {
	if h == nil {
		return
	}
	for _, ch := range h.Inputs {
		if _, err := s.resumeAttach(ch); err != nil {
			s.cfg.Log.Info("Discarding input that a container did not read", "err", err)
		}
	}
}
