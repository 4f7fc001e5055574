// Package checkout finds the source tree of a running test. runtime.Caller does not help:
// builds use -trimpath.
package checkout

import (
	"fmt"
	"os"
	"path/filepath"
)

// Root returns the nearest folder with a go.mod, from the working folder upwards. go test
// runs a test in the folder of its package.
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
