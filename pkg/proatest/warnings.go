package proatest

import (
	"slices"
	"strings"
	"sync"
)

const maxWarnings = 10

// warnings is an io.Writer that collects the "Warning: " lines of the server's output.
type warnings struct {
	mu      sync.Mutex
	partial string // the current incomplete line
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
