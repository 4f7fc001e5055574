package proatest

import (
	"slices"
	"strings"
	"sync"
)

const maxWarnings = 10

// warnings keeps the lines of the server's output that are meant for the user, such as what a copy lacks.
type warnings struct {
	mu      sync.Mutex
	partial string // the last line, until it ends
	lines   []string
}

func (w *warnings) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	lines := strings.Split(w.partial+string(p), "\n")
	w.partial = lines[len(lines)-1]
	for _, line := range lines[:len(lines)-1] {
		if strings.HasPrefix(line, "Warning: ") && len(w.lines) < maxWarnings {
			w.lines = append(w.lines, line)
		}
	}
	return len(p), nil
}

func (w *warnings) all() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.lines)
}
