//go:build !release

package binaries

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/proa-project/proa/internal/config/layout"
)

// Dir returns the directory of the binaries that proa starts: that of this executable.
func Dir(layout.Layout) (string, error) {
	self, err := os.Executable()
	if err != nil {
		return "", fmt.Errorf("find the proa binary: %w", err)
	}
	dir := filepath.Dir(self)
	if _, err := os.Stat(filepath.Join(dir, "proa-keeper")); err != nil {
		return "", fmt.Errorf("proa-keeper is missing in %s, and `go install` can't build it: install proa's package, or run `make build` in a checkout", dir)
	}
	return dir, nil
}

// Check returns an error if a binary that proa needs to run pods is missing.
func Check() error {
	_, err := Dir(layout.Layout{})
	return err
}
