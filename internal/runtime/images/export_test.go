package images

// Collect runs a garbage collection and waits for it.
func (s *Store) Collect() error { return s.runGC(s.ctx) }
