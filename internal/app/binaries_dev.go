//go:build !release

package app

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/proa-project/proa/internal/config/layout"
)

// binariesDir returns the folder of the programs that proa starts: that of this executable.
func binariesDir(layout.Layout) (string, error) {
	self, err := os.Executable()
	if err != nil {
		return "", fmt.Errorf("find our own program: %w", err)
	}
	dir := filepath.Dir(self)
	if _, err := os.Stat(keeperProgram(dir)); err != nil {
		return "", fmt.Errorf("proa-keeper is missing in %s, and `go install` can't build it: install proa's package, or run `make build` in a checkout", dir)
	}
	return dir, nil
}

// CheckPrograms returns an error if a program is missing that proa starts to run pods.
func CheckPrograms() error {
	_, err := binariesDir(layout.Layout{})
	return err
}
