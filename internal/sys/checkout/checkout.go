// Package checkout finds the source tree of a running test. runtime.Caller does not help:
// builds use -trimpath.
package checkout

import (
	"fmt"
	"os"
	"path/filepath"
)

// Root returns the root of the source tree: the nearest directory with a go.mod, at or above the working directory.
// This works in tests because `go test` runs them in their package's directory.
func Root() (string, error) {
	dir, err := os.Getwd()
	if err != nil {
		return "", err
	}
	for at := dir; ; at = filepath.Dir(at) {
		if _, err := os.Stat(filepath.Join(at, "go.mod")); err == nil {
			return at, nil
		}
		if at == filepath.Dir(at) {
			return "", fmt.Errorf("no go.mod in %s or above: run this inside a checkout of proa", dir)
		}
	}
}
