package images

import "time"

// SetStallTimeout changes Config.StallTimeout for later pulls. No pull may be running.
func (s *Store) SetStallTimeout(timeout time.Duration) { s.config.StallTimeout = timeout }

// Collect runs a garbage collection and waits for it.
func (s *Store) Collect() error { return s.runGC(s.ctx) }

// TakeIndex returns the index, and makes the next read build another from the metadata.
func (s *Store) TakeIndex() *indexed {
	s.index.mu.Lock()
	defer s.index.mu.Unlock()
	taken := s.index.current
	s.index.current = nil
	return taken
}
